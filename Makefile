# mailraft. `make help` lists the targets; everything is built under build/<variant>/.
##@ Build and install

VARIANT ?= release
B       := build/$(VARIANT)
PREFIX  ?= /usr/local
LIBDIR  ?= $(PREFIX)/lib
DESTDIR ?=
VERSION := $(shell sed -n 's/^#define MAILRAFT_VERSION "\(.*\)"/\1/p' server/include/mailraft.h)
# libFuzzer comes with clang.
CC_fuzz := clang-22
CC      := $(or $(CC_$(VARIANT)),$(filter-out cc,$(CC)),gcc)
CLANG   := $(findstring clang,$(shell $(CC) --version))
JOBS    ?= $(shell nproc)
COMPILER_IS_CURRENT = $(shell [ "$$($(CC) -dumpversion | cut -d. -f1)" -ge $(if $(CLANG),22,16) ] 2>/dev/null && echo yes)

# ---- flags, a variable a concern ----
STANDARD := -std=c23 -D_GNU_SOURCE -pthread
# An initialiser that names one member of a union must zero the rest of it, as with clang.
ZEROING  := $(if $(CLANG),,-fzero-init-padding-bits=unions)
WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wstrict-prototypes \
	-Wmissing-prototypes -Wformat=2 -Wundef -Wcast-qual -Wwrite-strings -Wvla -Wswitch-enum \
	-Wnull-dereference -Wduplicated-cond -Wlogical-op
# A newer compiler's warning must not stop a user's build. CI sets WERROR=-Werror in the environment.
ifneq ($(filter check,$(MAKECMDGOALS)),)
export WERROR := -Werror
endif
# From version 0.4.8, nanopb's headers are in a subdirectory, but still include each other without it.
NANOPB   := $(filter %/nanopb/pb.h,$(shell $(CC) $(CPPFLAGS) -M -include nanopb/pb.h -xc /dev/null 2>/dev/null))
INCLUDES := $(strip -I. -I$(B)/proto $(patsubst %/pb.h,-isystem %,$(firstword $(NANOPB))))
# The pages that programs embed are assembled in the build directory.
INCLUDES += --embed-dir=$(B)
# Backtraces need only line tables. CFLAGS=-O0, -Og or -g gives a debugger the variables too.
UNOPTIMISED := $(filter -O0 -Og,$(lastword $(filter -O%,$(CFLAGS))))
DEBUG    := $(if $(UNOPTIMISED),-g,-g1)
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
# Without optimisation, gcc cannot rule out these warnings, and at -Og it cannot inline all of xxHash.
FOR_UNOPTIMISED := -Wno-maybe-uninitialized -Wno-null-dereference -Wno-format-truncation -Wno-format-nonliteral \
	-DXXH_NO_INLINE_HINTS=1
# Forked workers write their counters.
DEFINES_coverage := -DCOVERAGE
# Instruments only the modules that `make sim-coverage` reports, so that a sweep stays fast.
DEFINES_simcov := -DCOVERAGE
OPTIMISE_simcov := -O2
# In this variant rules tell that they act: server/rules/rule.h.
DEFINES_table := -DRULE_WITNESS
OPTIMISE_table := -O0

# CPPFLAGS, CFLAGS and LDFLAGS are the builder's, and go last.
COMPILE := $(STANDARD) $(ZEROING) $(DEBUG) $(PIC) $(OPTIMISE_$(VARIANT)) $(SANITIZE_$(VARIANT)) $(WARNINGS) \
	$(WERROR) $(QUIET_$(VARIANT)) $(QUIET_$(CLANG)) $(if $(UNOPTIMISED),$(filter-out $(CFLAGS),$(FOR_UNOPTIMISED))) \
	$(DEFINES_$(VARIANT)) $(INCLUDES) $(CPPFLAGS) $(CFLAGS)
# Generated code and nanopb's headers are not ours to warn about.
COMPILE_GENERATED := $(STANDARD) $(ZEROING) $(DEBUG) $(PIC) $(OPTIMISE_$(VARIANT)) $(SANITIZE_$(VARIANT)) \
	$(INCLUDES) $(CPPFLAGS) $(CFLAGS)
LINK    := $(SANITIZE_$(VARIANT)) -pthread $(LDFLAGS)
# Of these only what a program uses.
SHARED_LIBS := -Wl,--as-needed -lssl -lcrypto -Wl,--no-as-needed
LIBS    := -lprotobuf-nanopb $(SHARED_LIBS)
# Rooms and world need each other: the linker goes around until nothing is missing.
GROUP    = -Wl,--start-group $(1) -Wl,--end-group

# ---- sources: found, not listed ----
# The world: the seams that the simulator replaces with its own.
WORLD_SOURCES := common/memory.c common/sync.c common/clock.c common/seed.c common/sockets.c
COMMON_SOURCES := $(filter-out $(WORLD_SOURCES),$(wildcard common/*.c))
# A transport of its own library: built where libmicrohttpd and libcurl are there.
HTTP_SOURCES := $(wildcard server/http_transport/*.c)
HTTP         := $(shell pkg-config --exists libmicrohttpd 'libcurl >= 7.87' 2>/dev/null && echo yes)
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
FUZZ_TARGETS  := $(shell LC_ALL=C sed -n 's/^    X(\([a-z_]*\)).*/fuzz_\1/p' test/fuzz/fuzz.h)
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
	@LC_ALL=C awk -F ':.*## ' '/^##@ /{print gap substr($$0, 5) ":"; gap = "\n"} \
	    /^[a-z][a-z-]*:.*## /{printf "  make %-18s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# ---- building ----
# Rewritten only when the compiler, a flag or a library changes, which then rebuilds everything.
# Not HTTP_LIBS, which no program needs: `tools/setup test` installs libcurl after the first build.
FLAGS := $(strip $(CC) $(filter-out $(WERROR),$(COMPILE)) $(LINK) $(LIBS) $(WEB_LIBS))
ifneq ($(FLAGS),$(strip $(file <$(B)/flags)))
.PHONY: $(B)/flags
endif
$(B)/flags:
	$(if $(COMPILER_IS_CURRENT),,$(error mailraft needs GCC 16 or clang 22, but $(CC) is older or missing. \
	    Set CC to one of them; on Debian, run tools/setup, and then export CC=clang-22))
	@mkdir -p $(@D)
	@printf '%s\n' '$(subst ','\'',$(FLAGS))' >$@

# A file that is compiled without -Werror gets a marker, and the next build with -Werror compiles it again.
# So `make check` misses no warning, and alternating it with `make` does not rebuild everything.
MARK_UNCHECKED = $(if $(WERROR),rm -f,touch) $@.unchecked
.PHONY: unchecked
$(if $(WERROR),$(basename $(shell find $(B) -name '*.unchecked' 2>/dev/null))): unchecked

# XXH3's loops over long values are unrolled only at -O3.
$(B)/server/kv/snapshot/kv_verify.o: private COMPILE := $(COMPILE:-O2=-O3)
# `make abi` reads the types of the public functions from their debug information.
$(call object,$(wildcard server/library/*.c) $(HTTP_SOURCES)): private COMPILE := $(COMPILE:-g1=-g)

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
	$(Q)$(CC) $(COMPILE) -MMD -MP -c $< -o $@ && $(MARK_UNCHECKED)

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
$(B)/libsim.a: $(SIM) $(SCENARIO) $(call object,$(wildcard tools/lib/gateway/*.c))
$(B)/libhistory.a: $(HISTORY)
$(B)/libexplain.a: $(call object,$(wildcard tools/lib/explain/*.c))
$(B)/libgateway.a: $(call object,$(wildcard tools/lib/gateway/*.c))
$(B)/libcommon.a: $(call object,$(COMMON_SOURCES))
$(B)/libfuzz.a: $(call object,$(FUZZ_SOURCES))

$(B)/raftd: $(B)/server/raftd/main.o $(call object,$(WEB_SOURCES)) $(B)/librooms.a $(B)/libworld.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $(call GROUP,$^) $(LIBS) $(WEB_LIBS) -o $@

# The page that shows a run is part of the programs that write it.
PAGE := $(B)/tools/page/page.o
PAGE_PARTS := $(addprefix tools/page/,timeline.html colours.css timeline.css main.js) \
	$(filter-out %/main.js %/partitions.js,$(sort $(wildcard tools/page/*.js)))
# From these it cuts the lines that handled what is clicked.
PAGE_SOURCES := $(wildcard server/per_state/*.c server/dispatch/*.c server/step/*.c server/step/node/*.c) server/replica/extensions.c \
	$(addprefix server/rules/,append.c commit.c election.c extensions.c extensions.h install.c raft.c replication.c timeout.c)
$(B)/tools/page/timeline.html: tools/page/assemble $(PAGE_PARTS) $(PAGE_SOURCES)
	@mkdir -p $(@D)
	$(Q)tools/page/assemble $(PAGE_PARTS) $(PAGE_SOURCES) >$@
$(B)/tools/page/partitions.html: $(addprefix tools/page/,assemble partitions.html colours.css partitions.css partitions.js)
	@mkdir -p $(@D)
	$(Q)$^ >$@
$(PAGE): $(B)/tools/page/timeline.html
$(B)/tools/raftsim/partitions/partitions.o: $(B)/tools/page/partitions.html
$(B)/raftctl $(B)/raftsim: $(PAGE)
# Before version 4.11, ccache's direct mode overlooks a change of an embedded file.
$(call object,$(shell grep -rl --include='*.c' '^.embed ' tools)): export CCACHE_NODIRECT = 1

# What raftctl web and raftsim live show; where libmicrohttpd is missing they say so.
$(B)/raftctl $(B)/raftsim: $(B)/tools/page/$(if $(MICROHTTPD),site,site_absent).o
$(B)/raftctl: $(call object,$(wildcard tools/raftctl/*/*.c))
LIBS_raftctl := $(WEB_LIBS) -ljansson
LIBS_raftsim := $(WEB_LIBS) -ljansson
include tools/raftsim/live/live.mk

LIBS_raftcheck := -ljansson
LIBS_raftdump := -ljansson
LIBS_raftpipe := -ljansson
# A tool is the files of its folder.
$(foreach tool,$(TOOLS_C),$(eval $(B)/$(tool): $(call object,$(wildcard tools/$(tool)/*.c))))
$(addprefix $(B)/,$(filter-out raftgate raftpipe,$(TOOLS_C))): $(B)/librooms.a
$(addprefix $(B)/,$(filter-out raftgate,$(TOOLS_C))): $(B)/libhistory.a $(B)/libexplain.a
# raftgate gets nothing of server/, so a call into the store or Raft fails to link.
$(B)/raftgate: $(B)/tools/raftgate/http/$(if $(MICROHTTPD),http,http_absent).o $(B)/libgateway.a $(B)/libcommon.a
LIBS_raftgate := $(WEB_LIBS)
# raftpipe defines its own struct storage, so a call into code that uses the real one must fail to link.
$(B)/libpipe.a: $(filter-out $(call object,$(shell grep -l storage/inside.h server/storage/*.c)),$(ROOMS))
$(B)/raftpipe: $(B)/libpipe.a
$(addprefix $(B)/,$(TOOLS_C)): $(B)/%:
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
	$(Q)$(CC) $(COMPILE) -Wno-pedantic -shared $(LDFLAGS) $(filter %.c,$^) -o $@ && $(MARK_UNCHECKED)

# liburing's inline functions take what its io_uring_get_sqe gives: never NULL with two in eight.
$(B)/tools/mailraft/bench/bound.o: COMPILE += -Wno-null-dereference
$(B)/bound: $(B)/tools/mailraft/bench/bound.o $(B)/librooms.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $^ -luring -o $@
$(B)/load: $(addprefix $(B)/tools/mailraft/bench/,load.o load_resp.o load_etcd.o load_groups.o load_commands.o load_secure.o waits.o) $(B)/librooms.a $(B)/libworld.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $(call GROUP,$^) $(SHARED_LIBS) -lnghttp2 -lm -o $@
$(B)/embedded: $(addprefix $(B)/tools/mailraft/bench/,embedded.o embedded_mailraft.o embedded_libraft.o) $(B)/libmailraft.a
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $^ $(SHARED_LIBS) -lraft -luv -lm -o $@
$(B)/machine: $(B)/tools/mailraft/bench/machine.o
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $^ -o $@

# What raftlab links a student's code with: the simulator, the real seams for unit tests, and a crash handler.
LAB_KIT := $(addprefix $(B)/lab/,libraftsim.a world.o guard.o symbols libraries)
LAB_OBJECTS := $(call object,$(wildcard tools/raftsim/*.c tools/raftsim/live/*.c tools/lib/*/*.c)) $(ROOMS) $(SIM) \
	$(LIVE_PRIMER) $(PAGE) $(B)/tools/page/$(if $(MICROHTTPD),site,site_absent).o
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
	$(Q)LC_ALL=C sed -n 's/^ *\(mailraft_[a-z_]*\);.*/\1/p' $(LIBRARY_MAP) >$(B)/library/names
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

# ---- installing ----
.PHONY: manuals
MANUALS := $(B)/manuals
manuals: $(MANUALS)/man5/cluster.conf.5 ## generate manual pages and shell completions from the --help texts
$(MANUALS)/man5/cluster.conf.5: $(BINARIES) $(addprefix tools/,$(INSTALLED_SCRIPTS)) cluster.conf \
		$(wildcard tools/package/*.awk tools/mailraft/*/cli.py) tools/package/manuals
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
	install -D -m 644 -t $(DESTDIR)$(PREFIX)/lib/mailraft/tools/page $(addprefix $(B)/tools/page/,timeline.html partitions.html)
	ln -sf $(addprefix ../../bin/,$(notdir $(BINARIES))) $(DESTDIR)$(PREFIX)/lib/mailraft

.PHONY: install-manual
install-manual:
	tools/package/install-data $(DESTDIR)$(PREFIX) $(PYTHON_TOOLS)
	install -m 644 cluster.conf $(DESTDIR)$(PREFIX)/share/mailraft/cluster.conf
	sed -i -f tools/package/new-cluster.sed $(DESTDIR)$(PREFIX)/share/mailraft/cluster.conf
	python3 -B tools/docs/install_manual.py --destdir=$(DESTDIR) $(PREFIX)/

# Where a program finds what it needs to have a server inside.
.PHONY: install-library
install-library: library ## install only libmailraft, its headers and pkg-config files (PREFIX, LIBDIR, DESTDIR)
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
	@export LC_ALL=C; for header in $(basename $(notdir $(LIBRARY_HEADERS))); do \
	    awk -f tools/package/man.awk -v name=$$header -v version=$(VERSION) server/include/$$header.h \
	        >$(DESTDIR)$(PREFIX)/share/man/man3/$$header.3 || exit; \
	done
	@export LC_ALL=C; for name in $$(sed -n 's/^ *\(mailraft_[a-z_]*\);.*/\1/p; s/^[a-z].*\(mailraft_http_[a-z_]*\)(.*/\1/p' \
	    $(LIBRARY_MAP) $(filter %_http.h,$(LIBRARY_HEADERS))); do \
	    header=$$(grep -l "^[a-z].*\<$$name(" $(LIBRARY_HEADERS)) && \
	    echo ".so man3/$$(basename "$$header" .h).3" >$(DESTDIR)$(PREFIX)/share/man/man3/$$name.3 || exit; \
	done

include $(addprefix tools/mk/,test.mk bench.mk docs.mk lint.mk package.mk primer.mk)

.PHONY: clean
clean: ## remove everything built
	rm -rf build

.SUFFIXES:
MAKEFLAGS += --no-builtin-rules
.SECONDARY:
-include $(shell find $(B) -name '*.d' 2>/dev/null)
