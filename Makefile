# mailraft. `make help` lists the targets; everything is built under build/<variant>/.

VARIANT ?= release
B       := build/$(VARIANT)
PREFIX  ?= /usr/local
LIBDIR  ?= $(PREFIX)/lib
DESTDIR ?=
VERSION := $(shell sed -n 's/^#define MAILRAFT_VERSION "\(.*\)"/\1/p' server/include/mailraft.h)
# libFuzzer comes with clang.
CC_fuzz := clang
CC      := $(or $(CC_$(VARIANT)),$(filter-out cc,$(CC)),gcc)
CLANG   := $(findstring clang,$(shell $(CC) --version))
JOBS    ?= $(shell nproc)

# ---- flags, a variable a concern ----
STANDARD := -std=c11 -D_GNU_SOURCE -pthread
WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wstrict-prototypes \
	-Wmissing-prototypes -Wformat=2 -Wundef -Wcast-qual -Wwrite-strings -Wvla -Wswitch-enum \
	-Wnull-dereference -Wduplicated-cond -Wlogical-op
WERROR   := -Werror
# From version 0.4.8, nanopb's headers are in a subdirectory, but still include each other without it.
NANOPB   := $(filter %/nanopb/pb.h,$(shell $(CC) $(CPPFLAGS) -M -include nanopb/pb.h -xc /dev/null 2>/dev/null))
INCLUDES := $(strip -I. -I$(B)/proto $(patsubst %/pb.h,-isystem %,$(firstword $(NANOPB))))
DEBUG    := -g
# The programs and the shared library are linked from the same objects.
PIC      := -fPIC -fno-semantic-interposition
OPTIMISE_release := -O2
OPTIMISE_asan    := -O1 -fno-omit-frame-pointer
# Merges the byte loads of load_u64, which halves the time of a checksum.
OPTIMISE_tsan    := -O1 $(if $(CLANG),,-fexpensive-optimizations)
OPTIMISE_coverage := -O0
OPTIMISE_fuzz := -O1 -fno-omit-frame-pointer
SANITIZE_release :=
SANITIZE_asan    := -fsanitize=address,undefined -fno-sanitize-recover=all
SANITIZE_tsan    := -fsanitize=thread
SANITIZE_coverage := --coverage
SANITIZE_fuzz := -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all
# The sanitizers' instrumentation hides from gcc what it needs to prove pointers non-null.
QUIET_asan := -Wno-null-dereference
QUIET_tsan := -Wno-null-dereference
QUIET_coverage := -Wno-null-dereference -Wno-format-nonliteral
# clang does not know all of these warnings, and some it means otherwise; `make lint` has its say.
QUIET_clang := -Wno-unknown-warning-option -Wno-conversion -Wno-sign-conversion -Wno-format-nonliteral
# Forked workers write their counters.
DEFINES_coverage := -DCOVERAGE
# Instruments only the modules that `make sim-coverage` reports, so that a sweep stays fast.
DEFINES_simcov := -DCOVERAGE
OPTIMISE_simcov := -O2
# In this variant rules tell that they act: server/rules/rule.h.
DEFINES_table := -DRULE_WITNESS
OPTIMISE_table := -O0

# CPPFLAGS, CFLAGS and LDFLAGS are the builder's, and go last; `make WERROR=` for another compiler.
COMPILE := $(STANDARD) $(DEBUG) $(PIC) $(OPTIMISE_$(VARIANT)) $(SANITIZE_$(VARIANT)) $(WARNINGS) $(WERROR) \
	$(QUIET_$(VARIANT)) $(QUIET_$(CLANG)) $(DEFINES_$(VARIANT)) $(INCLUDES) $(CPPFLAGS) $(CFLAGS)
# Generated code and nanopb's headers are not ours to warn about.
COMPILE_GENERATED := $(STANDARD) $(DEBUG) $(PIC) $(OPTIMISE_$(VARIANT)) $(SANITIZE_$(VARIANT)) $(INCLUDES) \
	$(CPPFLAGS) $(CFLAGS)
LINK    := $(SANITIZE_$(VARIANT)) -pthread $(LDFLAGS)
# Of these only what a program uses.
SHARED_LIBS := -Wl,--as-needed -lssl -lcrypto -Wl,--no-as-needed
LIBS    := -lprotobuf-nanopb $(SHARED_LIBS)
# Rooms and world need each other: the linker goes around until nothing is missing.
GROUP    = -Wl,--start-group $(1) -Wl,--end-group

# ---- sources: found, not listed ----
# The world: the seams that the simulator replaces with its own.
WORLD_SOURCES := common/memory.c common/sync.c common/clock.c
COMMON_SOURCES := $(filter-out $(WORLD_SOURCES),$(wildcard common/*.c))
# A transport of its own library: built where libmicrohttpd and libcurl are there.
HTTP_SOURCES := $(wildcard server/http_transport/*.c)
HTTP         := $(shell pkg-config --exists libmicrohttpd libcurl 2>/dev/null && echo yes)
HTTP_LIBS    := $(if $(HTTP),$(shell pkg-config --libs libmicrohttpd libcurl))
# What raftd answers by HTTP, or that it does not.
MICROHTTPD   := $(shell pkg-config --exists libmicrohttpd 2>/dev/null && echo yes)
WEB_SOURCES  := server/raftd/$(if $(MICROHTTPD),web,web_absent).c
WEB_LIBS     := $(if $(MICROHTTPD),$(shell pkg-config --libs libmicrohttpd))
SERVER_SOURCES := $(filter-out server/raftd/main.c $(HTTP_SOURCES) server/raftd/web%,$(wildcard server/*.c server/*/*.c server/*/*/*.c))
SIM_SOURCES   := $(filter-out tools/raftsim/live/%,$(wildcard tools/raftsim/*/*.c))
HISTORY_SOURCES := $(wildcard tools/lib/history/*.c)
# Of raftpipe only what reads: the rest of it is a storage room of its own.
FUZZ_SOURCES  := $(filter-out test/fuzz/libfuzzer.c,$(wildcard test/fuzz/*.c)) tools/raftpipe/input.c tools/raftpipe/json.c tools/raftpipe/state.c
FUZZ_TARGETS  := $(shell sed -n 's/^    X(\([a-z_]*\)).*/fuzz_\1/p' test/fuzz/fuzz.h)
# A simulated server has no thread of its own: there is nothing in it for the thread sanitizer. The
# suites without threads that use the real world are found by their symbols, below.
NO_THREADS_tsan := check_sim_%
UNIT_SOURCES  := $(wildcard test/unit/*/check_*.c test/unit/*/*/check_*.c)
# A word of UNIT is a folder of test/unit or the name of a suite.
UNIT ?=
select_unit    = $(or $(filter test/unit/$(1)/% %/$(1).c,$(UNIT_SOURCES)),$(error UNIT: no folder or suite is named $(1)))
UNIT_SELECTED := $(if $(UNIT),$(foreach word,$(UNIT),$(call select_unit,$(word))),$(UNIT_SOURCES))
# QUICK=yes omits the suites that enumerate faults or run long random sequences, unless UNIT names them.
SLOW_SUITES   := check_sim_exhaustion check_sim_crash_points check_sim_cluster check_kv_snapshot check_kv_sessions \
	check_kv_float check_linearizability check_snapshot_faults
UNIT_TESTS    := $(filter-out $(if $(QUICK),$(filter-out $(UNIT),$(SLOW_SUITES))) $(NO_THREADS_$(VARIANT)) $(if $(HTTP),,check_transport_http),$(basename $(notdir $(UNIT_SELECTED))))
TOOLS_C       := $(patsubst tools/%/main.c,%,$(wildcard tools/raft*/main.c))
PYTHON_TOOLS  := raftbench raftcompare raftlab raftrecord raftstress
INSTALLED_SCRIPTS := raftcluster $(PYTHON_TOOLS)

PROTO_SOURCES := $(B)/proto/raft.pb.c
object = $(patsubst %.c,$(B)/%.o,$(1))
LUA      := $(B)/lua.o
ROOMS    := $(call object,$(COMMON_SOURCES) $(SERVER_SOURCES)) $(PROTO_SOURCES:.c=.o) $(LUA)
WORLD    := $(call object,$(WORLD_SOURCES))
SIM      := $(call object,$(SIM_SOURCES))
SCENARIO := $(call object,$(wildcard tools/lib/scenario/*.c))
HISTORY  := $(call object,$(HISTORY_SOURCES))

# `make V=1` shows the commands.
Q := $(if $(V),,@)
BINARIES := $(B)/raftd $(addprefix $(B)/,$(TOOLS_C))
# Programs and preload libraries that the tools start. Two of raftbench's need optional libraries.
HELPERS := $(addprefix $(B)/,proxy switch disk.so machine count.so slow.so \
	$(shell pkg-config --exists libnghttp2 && echo load; pkg-config --exists liburing && echo bound))

.PHONY: all help
.DEFAULT_GOAL := all
all: $(BINARIES) $(HELPERS) ## build raftd and the tools (VARIANT=release|asan|tsan|coverage)

help: ## this list
	@awk -F ':.*## ' '/^[a-z][a-z-]*:.*## /{printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# ---- building ----
# Rewritten only when the compiler, a flag or a library changes, which then rebuilds everything.
# Not HTTP_LIBS, which no program needs: `tools/setup test` installs libcurl after the first build.
FLAGS := $(strip $(CC) $(COMPILE) $(LINK) $(LIBS) $(WEB_LIBS))
ifneq ($(FLAGS),$(strip $(file <$(B)/flags)))
.PHONY: $(B)/flags
endif
$(B)/flags:
	@mkdir -p $(@D)
	@printf '%s\n' '$(subst ','\'',$(FLAGS))' >$@

# XXH3's loops over long values are unrolled only at -O3.
$(B)/server/kv/snapshot/kv_verify.o: private COMPILE := $(COMPILE:-O2=-O3)

$(B)/proto/raft.pb.c $(B)/proto/raft.pb.h &: proto/raft.proto proto/raft.options
	@mkdir -p $(B)/proto
	@echo "  PROTO $@"
	$(Q)PATH=/usr/bin:$$PATH protoc --proto_path=proto --nanopb_opt=-Iproto --nanopb_out=$(B)/proto proto/raft.proto

$(B)/proto/%.o: $(B)/proto/%.c $(B)/flags
	@echo "  CC    $@"
	$(Q)$(CC) $(COMPILE_GENERATED) -MMD -MP -c $< -o $@

$(B)/%.o: %.c $(B)/flags | $(B)/proto/raft.pb.h
	@mkdir -p $(@D)
	@echo "  CC    $@"
	$(Q)$(CC) $(COMPILE) -MMD -MP -c $< -o $@

# Lua is linked statically: a system update must not change what a logged script does.
$(LUA): server/kv/lua/link-lua server/kv/lua/meter.h
	@mkdir -p $(@D)
	@echo "  LINK  $@"
	$(Q)$< $@ $(CC)

# Archives, so that a program links only the rooms it uses.
$(B)/lib%.a:
	@mkdir -p $(@D) && rm -f $@
	$(Q)ar rcsT $@ $^
$(B)/librooms.a: $(ROOMS)
$(B)/libworld.a: $(WORLD)
$(B)/libsim.a: $(SIM) $(SCENARIO)
$(B)/libhistory.a: $(HISTORY)
$(B)/libexplain.a: $(call object,$(wildcard tools/lib/explain/*.c))
$(B)/libfuzz.a: $(call object,$(FUZZ_SOURCES))

$(B)/raftd: $(B)/server/raftd/main.o $(call object,$(WEB_SOURCES)) $(B)/librooms.a $(B)/libworld.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $(call GROUP,$^) $(LIBS) $(WEB_LIBS) -o $@

# The page that shows a run is part of the programs that write it.
PAGE := $(B)/tools/page/page.o $(B)/tools/page/timeline.o
PAGE_PARTS := $(addprefix tools/page/,timeline.html colours.css timeline.css read.js axis.js compare.js labels.js draw.js flow.js tell.js control.js)
# From these it cuts the lines that handled what is clicked.
PAGE_SOURCES := $(wildcard server/per_state/*.c server/dispatch/*.c server/step/*.c server/step/node/*.c) server/replica/extensions.c \
	$(addprefix server/rules/,append.c commit.c election.c extensions.c extensions.h install.c raft.c replication.c timeout.c)
$(B)/tools/page/timeline.html: tools/page/assemble $(PAGE_PARTS) $(PAGE_SOURCES)
	@mkdir -p $(@D)
	$(Q)tools/page/assemble $(PAGE_PARTS) $(PAGE_SOURCES) >$@
$(B)/tools/page/timeline.o $(B)/tools/raftsim/live/page.o: $(B)/%.o: $(B)/%.html
	$(Q)cd $(B) && ld -r -b binary -z noexecstack $*.html -o $*.o
$(B)/raftctl $(B)/raftsim: $(PAGE)

# What raftctl web and raftsim live show; where libmicrohttpd is missing they say so.
$(B)/raftctl $(B)/raftsim: $(B)/tools/page/$(if $(MICROHTTPD),site,site_absent).o
# The live page runs copies of two designs, with probes and planted mistakes.
LIVE := tools/raftsim/live
LIVE_VARIANTS := $(foreach name,unchanged $(sort $(basename $(basename $(notdir $(wildcard $(LIVE)/mistakes/*.scn))))), \
	$(B)/variants/per-state.$(name).c $(B)/variants/dispatch-mailbox.$(name).c)
$(LIVE_VARIANTS) $(B)/variants/catalog.js &: tools/mailraft/harness/edits.py \
		$(wildcard $(LIVE)/generate/*.py $(LIVE)/*/*.scn server/per_state/*.c server/dispatch/*.c test/planted/designs/flow-*.edit)
	$(Q)PYTHONPATH=tools:$(LIVE) python3 -B -m generate $(B)/variants
$(LIVE_VARIANTS:.c=.o): %.o: %.c $(B)/flags | $(B)/proto/raft.pb.h
	$(Q)$(CC) $(COMPILE_GENERATED) -w -O0 -MMD -MP -c $< -o $@
$(B)/raftsim: $(LIVE_VARIANTS:.c=.o)
include $(LIVE)/wasm/playground.mk
$(B)/$(LIVE)/page.html: tools/page/assemble tools/page/colours.css $(B)/variants/catalog.js \
		$(addprefix $(LIVE)/,page.html page.css ring.js panels.js rules.js code.js lessons.js control.js)
	@mkdir -p $(@D)
	$(Q)$< $(filter %.html,$^) $(filter %.css %.js,$^) >$@
$(B)/raftsim: $(call object,$(wildcard tools/raftsim/live/*.c)) $(B)/tools/raftsim/live/page.o
$(B)/tools/raftctl/web/live.o: tools/raftctl/web/live.html
	@mkdir -p $(@D)
	$(Q)ld -r -b binary -z noexecstack $< -o $@
$(B)/raftctl: $(call object,$(wildcard tools/raftctl/*/*.c)) $(B)/tools/raftctl/web/live.o
LIBS_raftctl := $(WEB_LIBS) -ljansson
LIBS_raftsim := $(WEB_LIBS) -ljansson

LIBS_raftcheck := -ljansson
LIBS_raftdump := -ljansson
LIBS_raftpipe := -ljansson
# A tool is the files of its folder.
$(foreach tool,$(TOOLS_C),$(eval $(B)/$(tool): $(call object,$(wildcard tools/$(tool)/*.c))))
$(addprefix $(B)/,$(filter-out raftpipe,$(TOOLS_C))): $(B)/librooms.a
# raftpipe defines its own struct storage, so a call into code that uses the real one must fail to link.
$(B)/libpipe.a: $(filter-out $(call object,$(shell grep -l storage/inside.h server/storage/*.c)),$(ROOMS))
$(B)/raftpipe: $(B)/libpipe.a
$(addprefix $(B)/,$(TOOLS_C)): $(B)/%: $(B)/libhistory.a $(B)/libexplain.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $(filter %.o,$^) $(call GROUP,$(filter %.a,$^)) $(LIBS) $(LIBS_$*) -o $@
# The simulator links its own world instead of the real one.
$(B)/raftsim: $(B)/libsim.a
$(addprefix $(B)/,$(filter-out raftsim,$(TOOLS_C))): $(B)/libworld.a
# raftctl fault speaks the language of the scenarios.
$(B)/raftctl: $(SCENARIO)

# The networks and the disks of raftstress.
$(B)/proxy $(B)/switch: $(B)/%: $(B)/tools/mailraft/stress/%.o $(B)/librooms.a $(B)/libworld.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $(call GROUP,$^) -o $@

# ISO C has no way from what dlsym gives to a function.
$(B)/disk.so: tools/mailraft/stress/disk.c
$(B)/count.so $(B)/slow.so: $(B)/%.so: tools/mailraft/bench/%.c
$(B)/disk.so $(B)/count.so $(B)/slow.so: $(B)/flags
	@mkdir -p $(@D)
	@echo "  LINK  $@"
	$(Q)$(CC) $(COMPILE) -Wno-pedantic -shared $(LDFLAGS) $(filter %.c,$^) -o $@

# What raftlab links a student's code with: the simulator, the real seams for unit tests, and a crash handler.
LAB_KIT := $(addprefix $(B)/lab/,libraftsim.a world.o guard.o symbols libraries)
LAB_OBJECTS := $(call object,$(wildcard tools/raftsim/*.c tools/raftsim/live/*.c tools/lib/*/*.c)) $(ROOMS) $(SIM) \
	$(PAGE) $(B)/tools/raftsim/live/page.o $(B)/tools/page/$(if $(MICROHTTPD),site,site_absent).o
.PHONY: lab-kit
lab-kit: $(LAB_KIT)
$(LAB_KIT) &: $(LAB_OBJECTS) $(WORLD) $(B)/tools/lab/guard.o
	@rm -rf $(B)/lab && mkdir $(B)/lab
	$(Q)ar qcs $(B)/lab/libraftsim.a $(LAB_OBJECTS)
	$(Q)ld -r -S $(WORLD) -o $(B)/lab/world.o
	$(Q)cp $(B)/tools/lab/guard.o $(B)/lab
	$(Q)nm -gA --defined-only $(ROOMS) >$(B)/lab/symbols
	$(Q)echo -pthread $(LIBS) $(LIBS_raftsim) >$(B)/lab/libraries

# ---- the library ----
# All but the program, position-independent: a server may live in a program or in a shared object. Only
# the names in the map are seen from outside, so that a program may have any others.
LIBRARY_SOURCES := $(WORLD_SOURCES) $(filter-out common/process.c,$(COMMON_SOURCES)) \
	$(filter-out server/raftd/%,$(SERVER_SOURCES))
LIBRARY  := $(call object,$(LIBRARY_SOURCES)) $(PROTO_SOURCES:.c=.o) $(LUA)
LIBRARY_MAP := server/library/mailraft.map
LIBRARY_HEADERS := $(filter-out $(if $(HTTP),,%_http.h),$(wildcard server/include/mailraft*.h))
$(B)/libmailraft.a: $(LIBRARY) $(LIBRARY_MAP)
	@echo "  LINK  $@"
	@mkdir -p $(B)/library
	$(Q)$(CC) -r -nostdlib $(if $(CLANG),,-flinker-output=nolto-rel) -o $(B)/library/mailraft.o $(LIBRARY) $(filter-out $(SHARED_LIBS),$(LIBS))
	$(Q)sed -n 's/^ *\(mailraft_[a-z_]*\);.*/\1/p' $(LIBRARY_MAP) >$(B)/library/names
	$(Q)objcopy --keep-global-symbols=$(B)/library/names $(B)/library/mailraft.o
	$(Q)rm -f $@ && ar rcs $@ $(B)/library/mailraft.o
$(B)/libmailraft.so.0: $(LIBRARY) $(LIBRARY_MAP)
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) -shared -Wl,-soname,libmailraft.so.0 -Wl,--version-script=$(LIBRARY_MAP) \
		-Wl,-z,defs $(LIBRARY) $(LIBS) -o $@
	$(Q)ln -sf libmailraft.so.0 $(B)/libmailraft.so
HTTP_LIBRARY := $(call object,$(HTTP_SOURCES))
$(B)/libmailraft-http.a: $(HTTP_LIBRARY)
	@echo "  LINK  $@"
	$(Q)rm -f $@ && ar rcs $@ $^
$(B)/libmailraft-http.so.0: $(HTTP_LIBRARY)
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) -shared -Wl,-soname,libmailraft-http.so.0 -Wl,-z,defs $^ $(HTTP_LIBS) -o $@
	$(Q)ln -sf libmailraft-http.so.0 $(B)/libmailraft-http.so
LIBRARIES := mailraft $(if $(HTTP),mailraft-http)
.PHONY: library
library: $(LIBRARIES:%=$(B)/lib%.a) $(LIBRARIES:%=$(B)/lib%.so.0) ## build libmailraft, the embeddable server

# ---- tests ----
CHECK_LIBS := $(shell pkg-config --libs check 2>/dev/null)
# Sources mirror the folders of the code; the programs are all in $(B)/test/unit, so their names are unique.
UNIT_PROGRAMS := $(addprefix $(B)/test/unit/,$(basename $(notdir $(UNIT_SOURCES))) bench_kv bench_collections)
$(foreach source,$(UNIT_SOURCES) $(wildcard test/unit/kv/bench_*.c), \
	$(eval $(B)/test/unit/$(basename $(notdir $(source))): $(call object,$(source))))
# Optimising Check's macros takes longer than running them.
$(call object,$(UNIT_SOURCES)): private COMPILE += -O0 -U_FORTIFY_SOURCE -Wno-format-nonliteral
$(UNIT_PROGRAMS): $(B)/test/unit/%: $(B)/librooms.a $(B)/libhistory.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $(filter %.o,$^) $(call GROUP,$(filter %.a,$^)) $(LIBS) $(LIBS_$*) $(CHECK_LIBS) -o $@
# Tests of the simulator itself live in its world.
$(filter $(B)/test/unit/check_sim%,$(UNIT_PROGRAMS)): $(B)/libsim.a
$(filter-out $(B)/test/unit/check_sim% $(B)/test/unit/check_fuzz_%,$(UNIT_PROGRAMS)): $(B)/libworld.a
LIBS_check_fuzz_corpus := -ljansson
LIBS_check_fuzz_reach := -Wl,--wrap=kv_execute,--wrap=kv_execute_transaction
LIBS_check_history_json := -ljansson
LIBS_check_kv_memory := -Wl,--wrap=memory_alloc,--wrap=memory_alloc_zero,--wrap=memory_resize,--wrap=memory_free
$(B)/test/unit/check_kv_transcripts: $(addprefix $(B)/test/compat/transcripts/,cases.o transcript.o)
$(B)/test/unit/check_why: $(B)/libexplain.a $(B)/tools/raftsim/audit.o
LIBS_check_why := -ljansson
$(B)/test/unit/check_transport_http: $(call object,$(HTTP_SOURCES))
LIBS_check_transport_http = $(HTTP_LIBS)
# Their names are resolved by the suites themselves.
LIBS_check_resolver := -Wl,--wrap=getaddrinfo
LIBS_check_listen_wildcard := -Wl,--wrap=socket
LIBS_check_socket := -Wl,--wrap=getaddrinfo

# The fuzzers have a memory of their own, which counts.
FUZZ_PARTS := $(B)/libfuzz.a $(B)/librooms.a $(filter-out $(B)/common/memory.o,$(WORLD))
$(B)/test/unit/check_fuzz_corpus $(B)/test/unit/check_fuzz_reach: $(FUZZ_PARTS)
# One program a target: the same file, with another name in it.
$(addprefix $(B)/test/,$(FUZZ_TARGETS:=.o)): $(B)/test/fuzz_%.o: test/fuzz/libfuzzer.c $(B)/flags | $(B)/proto/raft.pb.h
	@mkdir -p $(@D)
	@echo "  CC    $@"
	$(Q)$(CC) $(COMPILE) -DFUZZ_TARGET=fuzz_$* -MMD -MP -c $< -o $@
$(addprefix $(B)/,$(FUZZ_TARGETS)): $(B)/%: $(B)/test/%.o $(FUZZ_PARTS)
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) -fsanitize=fuzzer $(call GROUP,$^) $(LIBS) -ljansson -o $@

# The table of the step machine is written by the machine, linked with nothing but its own rooms.
MACHINE_SOURCES := $(COMMON_SOURCES) $(WORLD_SOURCES) $(wildcard server/rules/*.c server/rules/*/*.c) \
	server/mail/mail.c server/mail/command.c $(wildcard server/step/*.c)
$(B)/libmachine.a: $(call object,$(MACHINE_SOURCES))
$(B)/step_table: $(B)/test/unit/step/step_table.o $(B)/libmachine.a
	$(Q)$(CC) $(LINK) $^ $(CHECK_LIBS) -o $@

.PHONY: table check-table
table: ## regenerate server/step/TABLE.md
	@$(MAKE) --no-print-directory VARIANT=table build/table/step_table
	build/table/step_table >server/step/TABLE.md
check-table: ## fail if server/step/TABLE.md is stale
	@$(MAKE) --no-print-directory VARIANT=table build/table/step_table
	@build/table/step_table | diff -u server/step/TABLE.md - && echo "server/step/TABLE.md is true"

.PHONY: coverage planted unit process scenarios sim test lint analyze
.PHONY: unit-programs unit-suites
unit: unit-suites ## unit tests; a folder or suite: UNIT="rules check_log"; one test of it: CK_RUN_CASE=function__case
# The thread sanitizer makes all slow, and sees nothing in a program that starts no thread. Which do is
# told by the symbols of the release build's programs, which are there already or quickly made.
ifeq ($(VARIANT),tsan)
unit-suites:
	@$(MAKE) --no-print-directory VARIANT=release unit-programs UNIT_TESTS="$(UNIT_TESTS)"
	@suites=$$(test/suites-with-threads build/release $(UNIT_TESTS)) && \
	    $(MAKE) --no-print-directory unit-programs UNIT_TESTS="$$suites" && \
	    JOBS=2 test/run-unit $(B) $$suites
else
unit-suites: unit-programs
	@test/run-unit $(B) $(UNIT_TESTS)
endif
unit-programs: $(addprefix $(B)/test/unit/,$(UNIT_TESTS))

.PHONY: bound
bound: $(B)/bound $(B)/load $(B)/machine $(B)/count.so $(B)/slow.so ## build raftbench's load generator and no-consensus baseline
# liburing's inline functions take what its io_uring_get_sqe gives: never NULL with two in eight.
$(B)/tools/mailraft/bench/bound.o: COMPILE += -Wno-null-dereference
$(B)/bound: $(B)/tools/mailraft/bench/bound.o $(B)/librooms.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $^ -luring -o $@
$(B)/load: $(addprefix $(B)/tools/mailraft/bench/,load.o load_resp.o load_etcd.o load_groups.o load_secure.o waits.o) $(B)/librooms.a $(B)/libworld.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $(call GROUP,$^) $(SHARED_LIBS) -lnghttp2 -lm -o $@
$(B)/machine: $(B)/tools/mailraft/bench/machine.o
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $^ -o $@

.PHONY: bench-small
bench-small: all bound ## compare the cost of a write with the baseline and Redis (a minute)
	tools/raftbench --build $(B) --only small

$(B)/embedded: $(B)/tools/mailraft/bench/embedded.o $(B)/libmailraft.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $^ $(SHARED_LIBS) -o $@
$(B)/embedded_raft: $(B)/tools/mailraft/bench/embedded_raft.o
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $^ -lraft -luv -o $@
.PHONY: bench-embedded
bench-embedded: $(B)/embedded $(B)/embedded_raft ## compare libmailraft's write speed with canonical/raft (tools/setup bench)
	tools/mailraft/bench/embedded.py $(B)

.PHONY: bench figures bench-kv
bench: all bound ## fail on a slowdown relative to the baseline and Redis (two minutes; tools/setup bench)
	tools/raftbench --build $(B) --only quick --seconds 0.5
.PHONY: bench-disks
bench-disks: all bound ## check the targets for slow and stopped disks, against release 63c6b6f (five minutes)
	@test/build-release --optimised $(firstword $(RELEASE)) build/previous/$(firstword $(RELEASE))-optimised
	tools/raftbench --build $(B) --only disk-targets --rounds 10 \
	    --versus build/previous/$(firstword $(RELEASE))-optimised/build/release
FIGURES ?=
figures: all bound ## measure the results in docs/performance.md and README.md (16 minutes; root; FIGURES=--resume|--smoke)
	tools/mailraft/bench/figures.py --build $(B) $(FIGURES)
BENCH ?= 4000000 256
bench-kv: $(B)/test/unit/bench_kv ## measure pauses and speed of a large store (BENCH="4000000 256" needs 5 GB)
	@$< $(BENCH)

.PHONY: bench-table
bench-table: $(B)/test/unit/bench_kv ## measure the hash table at 10,000 to 10,000,000 keys, and Redis' memory (8 GB)
	@tools/mailraft/bench/table.py $<

.PHONY: bench-collections
bench-collections: $(B)/test/unit/bench_collections ## measure values of 10 million elements, and memory against Redis (3 GB)
	@PYTHONPATH=tools python3 -B -m mailraft.bench.value_types $<

.PHONY: bench-page
bench-page: all ## measure size, load time and frame times of the HTML timeline (tools/setup look)
	@PYTHONPATH=tools python3 -B -m mailraft.bench.pages $(B)

.PHONY: bench-check
BENCH_CHECK ?= --operations 1000000 --clients 16
bench-check: $(B)/raftcheck ## how long raftcheck takes for a million operations of raftstress's clients
	PYTHONPATH=tools python3 -B -m mailraft.stress.pretend $(BENCH_CHECK) $(B)/bench-check.jsonl
	$< --verbose $(B)/bench-check.jsonl
	@rm $(B)/bench-check.jsonl

# Process tests mostly wait, so more of them run than there are cores.
PROCESS_JOBS ?= $(shell echo $$((2 * $(JOBS))))
PROCESS ?=
TIER ?=
.PHONY: process-programs
process-programs: all $(if $(filter release,$(VARIANT)),library) $(B)/load $(B)/count.so $(B)/test/unit/bench_kv
process: process-programs ## process tests; one file: PROCESS=test_tls; one test: PROCESS=test_bash; TIER=extended|nightly
	@test/run-process -j $(PROCESS_JOBS) $(TIER:%=--tier %) $(PROCESS_OPTIONS) $(B) $(PROCESS)

LAB_ARCHIVE := build/package/raftlab-$(VERSION).zip
.PHONY: labs lab-tests lab-archive
# This page leaves out the server's sources, which are the solutions.
$(B)/tools/lab/timeline.html: tools/page/assemble $(PAGE_PARTS)
	@mkdir -p $(@D)
	$(Q)tools/page/assemble $(PAGE_PARTS) >$@
lab-archive: $(B)/tools/lab/timeline.html ## pack the labs for students who have only Python, in build/package
	@python3 -B tools/lab/archive/pack.py $< $(LAB_ARCHIVE)
labs: all ## test the course: solutions get full marks, and mutants lose points (tools/setup examples)
	tools/raftlab check --grade 1 2 3 4
	@$(MAKE) --no-print-directory lab-tests
lab-tests: all
	@ALL_LABS=yes test/run-process -j 1 --tier extended --tier nightly --tier separate $(PROCESS_OPTIONS) $(B) \
	    test_lab test_lab_archive test_lab_grades

.PHONY: examples
examples: all ## the clients of tools/examples in all languages, while servers are killed (tools/setup examples)
	@EXAMPLES="py js go" test/run-process $(B) test_sessions

# The released builds that must keep working with this one.
RELEASE := $(shell awk '/^[1-9]/ && $$3 != "-" { print $$2 }' test/compat/releases)
# With QUICK=yes, a release with this build's rules for identities, disputes and disks gets only these tests.
QUICK_ROLLING_1cdac18 := $(addprefix test_rolling.Rolling.test_,server_by_server a_held_level snapshots_from directories_of)
.PHONY: previous rolling released-scenarios abi $(RELEASE:%=previous-%) $(RELEASE:%=rolling-%)
previous: $(RELEASE:%=previous-%)
$(RELEASE:%=previous-%): previous-%:
	@test/build-release $* build/previous/$*
rolling: $(RELEASE:%=rolling-%) ## rolling upgrades from the releases, under load; from one: RELEASE=79b07cd
$(RELEASE:%=rolling-%): rolling-%: all previous
	@PREVIOUS_RAFTD=$(CURDIR)/build/previous/$*/build/release/raftd test/run-process -j $(PROCESS_JOBS) $(B) \
	    $(or $(if $(QUICK),$(QUICK_ROLLING_$*)),test_rolling test_rolling_identity)
released-scenarios: all ## play the scenario files of the releases
	@test/compat/released-scenarios $(B)
abi: library previous ## compare the binary interface of the libraries with the releases; no public name is removed
	@! git log -p --format= -- test/compat/interface.txt | grep '^-[a-z]' || \
	    { echo "abi: these lines were removed from test/compat/interface.txt" >&2; exit 1; }
	@for release in $(RELEASE:%=build/previous/%); do for library in $(LIBRARIES:%=lib%.so.0); do \
	    test/compat/compare-abi $$release/build/release/$$library $$release/include \
	        $(B)/$$library server/include || exit; \
	done; done
	@echo "abi: compatible with $(RELEASE)"

DESIGNS ?=
scenarios: all ## play every scenario file; in some designs only: DESIGNS="per-state step"
	@test/run-scenarios $(B) $(DESIGNS)

EXPLORE_TIME ?= 60s
.PHONY: explore
explore: $(B)/raftsim ## search sequences of faults and operator actions (EXPLORE_TIME=60s)
	$(B)/raftsim explore --time $(EXPLORE_TIME) -j $(JOBS) $(EXPLORE)

SEEDS ?= 1..2000
# One event at a time, and in piles; a second each.
DIFFER_SEEDS ?= 1..300
sim: all ## all scenarios in all designs, the designs compared, and a sweep of seeds (SEEDS=1..2000)
	@test/run-scenarios $(B) per-state dispatch dispatch-mailbox step mixed
	@$(MAKE) --no-print-directory sim-sweeps
.PHONY: sim-sweeps
sim-sweeps: all
	$(B)/raftsim differ --seeds $(DIFFER_SEEDS)
	$(B)/raftsim differ --seeds $(DIFFER_SEEDS) --servers 5
	$(B)/raftsim differ --seeds $(DIFFER_SEEDS) --pile 8
	$(B)/raftsim chaos --servers 5 --seconds 20 --seeds $(SEEDS) -j $(JOBS)
	$(B)/raftsim chaos --servers 3 --seconds 20 --seeds $(SEEDS) -j $(JOBS)
	$(B)/raftsim chaos --servers 5 --seconds 20 --seeds $(SEEDS) -j $(JOBS) --design mixed

coverage: ## report the simulator's coverage of the rules, designs and storage
	@test/run-coverage

.PHONY: sim-coverage
COVERAGE_SEEDS ?= 1500
$(foreach module,rules replica,build/simcov/server/$(module)/%.o): \
	private COMPILE += -O0 --coverage -fprofile-update=single $(QUIET_coverage)
build/simcov/raftsim: private LINK += --coverage
sim-coverage: ## list the branches of the consensus code that chaos never takes; fail below 90%
	@$(MAKE) --no-print-directory VARIANT=simcov build/simcov/raftsim
	@test/sim-coverage --seeds $(COVERAGE_SEEDS) --jobs $(JOBS) build/simcov

PLANTED ?=
PLANTED_JOBS ?= 1
planted: all ## mutation tests: fail if a mutant survives (PLANTED=names, PLANTED_JOBS=1)
	@test/planted/run -j $(PLANTED_JOBS) $(B) $(PLANTED)

.PHONY: model
model: ## check the identity rules exhaustively with Spin (tools/setup model; MODEL=names or --nightly)
	@test/model/run $(MODEL)

# One run for each design and network: eight, or twelve as root. A violation does not stop the other runs.
STRESS_SECONDS ?= 450
STRESS_DESIGNS ?= mixed per-state dispatch step
STRESS_NETWORKS ?= inside proxy $(if $(filter 0,$(shell id -u)),netns)
STRESS_DIR = build/stress
.PHONY: stress stress-planted
stress: all ## real servers under faults for an hour or more (STRESS_SECONDS=450 a run); reports in build/stress
	@rm -rf $(STRESS_DIR)
	@for design in $(STRESS_DESIGNS); do for network in $(STRESS_NETWORKS); do \
	    tools/raftstress run --build $(B) --design $$design --network $$network --interval 3s \
	        --seconds $(STRESS_SECONDS) --out $(STRESS_DIR)/$$design-$$network; \
	    [ $$? -lt 64 ] || exit; \
	done; done
	@tools/raftstress summary --page $(STRESS_DIR)/summary.html $(STRESS_DIR)/*-*/

# Those of test/planted that processes, networks and disks can show, and a run of a minute finds.
STRESS_PLANTED ?= 01-vote-twice 02-vote-without-comparing-logs 08-no-fdatasync 09-failed-sync-ignored \
    12-half-is-a-quorum 14-no-truncation 15-commit-beyond-the-verified 19-read-without-round sessions-executed-again
# Mutants 08 and 09 are in the server thread's sync, which the log writer would replace on most disks.
STRESS ?= --set background-sync=0ms
stress-planted: all ## check that raftstress detects mutants (STRESS_PLANTED=names)
	@STRESS="$(STRESS)" test/planted/run $(PLANTED_OPTIONS) --judge stress $(B) $(STRESS_PLANTED)

FUZZ_SECONDS ?= 60
FUZZ ?= $(FUZZ_TARGETS)
.PHONY: fuzz fuzzers
fuzz: ## fuzz every parser for FUZZ_SECONDS=60, or one: FUZZ=fuzz_segment (tools/setup fuzz)
	@$(MAKE) -s --no-print-directory $(if $(filter -j%,$(MAKEFLAGS)),,-j$(JOBS)) VARIANT=fuzz fuzzers
	@test/run-fuzz build/fuzz $(FUZZ_SECONDS) $(JOBS) $(FUZZ)
fuzzers: $(addprefix $(B)/,$(FUZZ))

.PHONY: unit-slow
unit-slow: ## the unit suites that `make test` and `make check` omit
	@$(MAKE) --no-print-directory unit UNIT="$(SLOW_SUITES)"

test: ## unit, scenario and whole-process tests
	@$(MAKE) --no-print-directory unit QUICK=yes
	@$(MAKE) --no-print-directory check-table
	@$(MAKE) --no-print-directory scenarios DESIGNS=per-state
	@$(MAKE) --no-print-directory process

.PHONY: check nightly
check: lint-quick ## before each commit: lint, unit tests, scenarios and a few process tests
	@$(MAKE) --no-print-directory unit scenarios QUICK=yes DESIGNS=per-state
	@$(MAKE) --no-print-directory process PROCESS="test_alike test_transactions test_fail_over"
nightly: ## what CI omits: every mutant, labs, examples, packages, long sweeps (hours, as root; resumable)
	@test/run-nightly

.PHONY: compare
compare: all ## the designs side by side: build/compare/report.md and report.html
	tools/raftcompare --build $(B)

.PHONY: mistakes
mistakes: all ## plant the same mistakes in each design, and regenerate their table in docs/designs.md
	@PYTHONPATH=tools python3 -B -m mailraft.compare.mistakes $(B)

.PHONY: pages
pages: all ## generate slides and HTML timelines: build/pages/index.html
	tools/raftcompare --build $(B) --pages build/pages

.PHONY: book
.PHONY: docs check-docs
docs: $(B)/raftd $(B)/raftctl ## regenerate the command, setting, metric, scenario and raftctl references in docs/
	@tools/docs/generate.py $(B)
	@tools/docs/readme_excerpt.py
	@tools/mailraft/bench/publish.py
check-docs: $(B)/raftd $(B)/raftctl ## fail if a reference or quoted message is stale, or a link or installed example is broken
	@tools/docs/generate.py --check $(B)
	@tools/docs/readme_excerpt.py --check
	@tools/mailraft/bench/publish.py --check
	@tools/docs/check_links.py
	@tools/docs/check_messages.py docs/log-messages.md
	@scratch=$$(realpath "$$(mktemp -d)") && trap 'rm -rf "$$scratch"' EXIT && \
	    $(MAKE) -s install-manual DESTDIR= PREFIX="$$scratch" && python3 -B tools/docs/check_installed.py "$$scratch"

book: $(B)/raftsim ## "Raft in three control flows": build/book/index.html (tools/setup book)
	@tools/mailraft/book/build.py --build $(B) --out build/book

# ---- lint ----
C_FILES := $(filter-out $(if $(HTTP),,$(HTTP_SOURCES)) $(if $(MICROHTTPD),,server/raftd/web.c tools/page/site.c),$(shell find common server test tools -name '*.[ch]' 2>/dev/null))
C_SOURCES := $(filter %.c,$(C_FILES))
PYTHON_FILES := $(shell grep -lE '^.!/usr/bin/python3' test/* test/fuzz/* test/planted/* tools/* 2>/dev/null) \
	$(wildcard test/process/*.py test/process/*/*.py test/planted/*.py tools/*/*.py tools/mailraft/*/*.py)
# cppcheck reads a file again for each #if in its headers. These only add annotations, tracing and extern "C".
CPPCHECK_OMITS := -U__clang__ -URULE_WITNESS -U__cplusplus
lint: lint-structure ## formatting, static analysis and structure of the whole tree (tools/setup lint)
	clang-format --dry-run -Werror $(C_FILES)
	@printf '%s\n' $(C_SOURCES) | xargs -P $(JOBS) -n 8 clang -fsyntax-only -Wthread-safety \
	    -Wno-unknown-warning-option $(STANDARD) $(INCLUDES) -Iserver/include -Wall -Wextra -Werror
	@echo "clang -Wthread-safety: clean"
	find common server test tools -name '*.c' | xargs -P $(JOBS) -n 1 cppcheck --quiet --error-exitcode=1 --inline-suppr \
	    --std=c11 -I. -I$(B)/proto $(CPPCHECK_OMITS) --enable=warning,portability --suppress=missingIncludeSystem
	test/lint-new

# The per-file linters are slow, so this gives them only the files with uncommitted changes; outside git, all.
CHANGED = $(wildcard $(shell git status --porcelain --untracked-files=all --no-renames 2>/dev/null | cut -c4-))
.PHONY: lint-quick lint-structure
lint-quick: lint-structure
	$(if $(filter %.c %.h,$(CHANGED)),clang-format --dry-run -Werror $(filter %.c %.h,$(CHANGED)))
	$(if $(or $(CHANGED),$(if $(wildcard .git),,all)),test/lint-new $(CHANGED))
lint-structure: all
	@pyflakes3 $(PYTHON_FILES)
	test/lint-tags
	tools/raftcompare --check
	tools/raftlab check
	test/lint-rooms
	test/lint-cycles $(B)
	test/lint-states
	test/lint-names
	test/lint-sizes
	test/planted/run --check $(B)

# Only what is shipped: gcc 12 does not see that the tests' and the simulator's allocations end the
# program when they fail.
analyze: $(B)/proto/raft.pb.h ## run gcc -fanalyzer on the server and tools, and clang's analyser in depth on new code
	@printf '%s\n' $(filter-out test/% $(SIM_SOURCES) tools/lib/history/% tools/lib/scenario/% tools/mailraft/bench/% tools/examples/%,$(C_SOURCES)) | xargs -P $(JOBS) -I FILE \
	    $(CC) $(STANDARD) -O2 -fanalyzer -Werror $(INCLUDES) -c FILE -o /dev/null
	@echo "gcc -fanalyzer: clean"
	ANALYSER_NODES=225000 test/lint-new

# ---- installing ----
.PHONY: manuals
MANUALS := $(B)/manuals
manuals: $(MANUALS)/man5/cluster.conf.5 ## generate manual pages and shell completions from the --help texts
$(MANUALS)/man5/cluster.conf.5: $(BINARIES) $(addprefix tools/,$(INSTALLED_SCRIPTS)) cluster.conf \
		$(wildcard tools/package/*.awk) tools/package/manuals
	tools/package/manuals $(B) $(VERSION) $(BINARIES) $(addprefix tools/,$(INSTALLED_SCRIPTS))

.PHONY: install
install: all install-library install-manual manuals lab-kit ## install all programs, the library, the manual and examples (PREFIX, DESTDIR)
	install -d $(DESTDIR)$(PREFIX)/bin $(DESTDIR)$(PREFIX)/share/mailraft
	install -d $(addprefix $(DESTDIR)$(PREFIX)/share/,man/man1 man/man5 bash-completion/completions zsh/vendor-completions)
	install -m 644 $(MANUALS)/man1/* $(DESTDIR)$(PREFIX)/share/man/man1
	install -m 644 $(MANUALS)/man5/* $(DESTDIR)$(PREFIX)/share/man/man5
	install -m 644 $(MANUALS)/bash/* $(DESTDIR)$(PREFIX)/share/bash-completion/completions
	install -m 644 $(MANUALS)/zsh/* $(DESTDIR)$(PREFIX)/share/zsh/vendor-completions
	install -m 755 $(BINARIES) tools/raftcluster $(DESTDIR)$(PREFIX)/bin
	install -D -m 755 -t $(DESTDIR)$(PREFIX)/lib/mailraft $(HELPERS)
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/lib/mailraft/lab $(LAB_KIT)
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/lib/mailraft/tools/page $(B)/tools/page/timeline.html
	ln -sf $(addprefix ../../bin/,$(notdir $(BINARIES))) $(DESTDIR)$(PREFIX)/lib/mailraft

.PHONY: install-manual
install-manual:
	tools/package/install-data $(DESTDIR)$(PREFIX) $(PYTHON_TOOLS)
	install -m 644 cluster.conf $(DESTDIR)$(PREFIX)/share/mailraft/cluster.conf
	python3 -B tools/docs/install_manual.py --destdir=$(DESTDIR) $(PREFIX)/

# Where a program finds what it needs to have a server inside.
.PHONY: install-library
install-library: library
	install -d $(DESTDIR)$(PREFIX)/include $(DESTDIR)$(LIBDIR)/pkgconfig
	install -m 644 $(LIBRARY_HEADERS) $(DESTDIR)$(PREFIX)/include
	for library in $(LIBRARIES); do \
		install -m 644 $(B)/lib$$library.a $(DESTDIR)$(LIBDIR) && \
		install -m 755 $(B)/lib$$library.so.0 $(DESTDIR)$(LIBDIR) && \
		ln -sf lib$$library.so.0 $(DESTDIR)$(LIBDIR)/lib$$library.so && \
		sed -e 's|@PREFIX@|$(PREFIX)|; s|@LIBDIR@|$(LIBDIR)|; s|@VERSION@|$(VERSION)|' \
			-e "s|@OPENSSL@|$$(pkg-config --static --libs libssl libcrypto || echo -lssl -lcrypto)|" server/*/$$library.pc.in \
			>$(DESTDIR)$(LIBDIR)/pkgconfig/$$library.pc || exit; \
	done
	install -d $(DESTDIR)$(PREFIX)/share/man/man3
	@for header in $(basename $(notdir $(LIBRARY_HEADERS))); do \
	    awk -f tools/package/man.awk -v name=$$header -v version=$(VERSION) server/include/$$header.h \
	        >$(DESTDIR)$(PREFIX)/share/man/man3/$$header.3 || exit; \
	done
	@for name in $$(sed -n 's/^ *\(mailraft_[a-z_]*\);.*/\1/p; s/^[a-z].*\(mailraft_http_[a-z_]*\)(.*/\1/p' \
	    $(LIBRARY_MAP) $(filter %_http.h,$(LIBRARY_HEADERS))); do \
	    header=$$(grep -l "^[a-z].*\<$$name(" $(LIBRARY_HEADERS)) && \
	    echo ".so man3/$$(basename "$$header" .h).3" >$(DESTDIR)$(PREFIX)/share/man/man3/$$name.3 || exit; \
	done

.PHONY: check-lua
check-lua: $(B)/raftd ## fail if this build of Lua differs from the one pinned for the platform
	@tools/package/check-lua $<

.PHONY: dist deb
dist: ## build a reproducible source tarball in build/package
	@tools/package/dist build/package $(VERSION)
deb: ## build Debian packages from the tracked files, in build/package (tools/setup package)
	@tools/package/dist build/package $(VERSION) deb

.PHONY: package-test trial reproducible
package-test: deb ## install, upgrade under load and remove the packages in containers (root)
	lintian --fail-on error,warning build/package/*.changes
	@PACKAGES=$(CURDIR)/build/package test/run-process -j 1 $(B) test_package
trial: deb ## test the packages through an upgrade, full disk, lost host, restore and CA rotation (root)
	@PACKAGES=$(CURDIR)/build/package test/run-process -v -j 1 $(B) test_trial
reproducible: deb ## build the packages again elsewhere, and compare every byte
	@tools/package/dist build/package/again $(VERSION) deb
	@for file in build/package/*.deb build/package/*.tar.gz; do \
	    cmp "$$file" "build/package/again/$${file##*/}" || exit; done
	@echo "the packages and the tarball are the same, byte for byte"

.PHONY: kubernetes-test platform-test
kubernetes-test: all previous-79b07cd ## test the manifests against Kubernetes' controllers (root; tools/setup kubernetes)
	@MAKEFLAGS= make -s -C build/previous/79b07cd -j$(JOBS) WARNINGS= CFLAGS=-O0 build/release/raftctl >/dev/null
	@PREVIOUS_RAFTD=$(CURDIR)/build/previous/79b07cd/build/release/raftd test/run-process -j 1 $(B) test_kubernetes.
PLATFORM ?= image debian-13 arm64
platform-test: ## build and run elsewhere: PLATFORM=image|debian-13|arm64 (root; tools/setup platforms)
	@for platform in $(PLATFORM); do MAKEFLAGS= test/platforms/$$platform || exit; done

.PHONY: clean
clean: ## remove everything built
	rm -rf build

.SUFFIXES:
MAKEFLAGS += --no-builtin-rules
.SECONDARY:
-include $(shell find $(B) -name '*.d' 2>/dev/null)
