# Tests. The top Makefile includes this file.
##@ Test

# A simulated server has no thread of its own: there is nothing in it for the thread sanitizer. The
# suites without threads that use the real world are found by their symbols, below.
NO_THREADS_tsan := check_sim_%
UNIT_SOURCES  := $(wildcard test/unit/*/check_*.c test/unit/*/*/check_*.c)
# A word of UNIT is a folder of test/unit or the name of a suite.
UNIT ?=
select_unit    = $(or $(filter test/unit/$(1)/% %/$(1).c,$(UNIT_SOURCES)),$(error UNIT: no folder or suite is named $(1)))
UNIT_SELECTED := $(if $(UNIT),$(foreach word,$(UNIT),$(call select_unit,$(word))),$(UNIT_SOURCES))
# QUICK=yes omits the suites that enumerate faults or run long random sequences, unless UNIT names them.
SLOWEST_SUITES := check_sim_exhaustion check_sim_crash_points
SLOW_SUITES   := $(SLOWEST_SUITES) check_sim_cluster check_kv_snapshot check_kv_sessions check_kv_float \
	check_linearizability check_snapshot_faults
UNIT_TESTS    := $(filter-out $(if $(QUICK),$(filter-out $(UNIT),$(SLOW_SUITES))) $(NO_THREADS_$(VARIANT)) $(if $(HTTP),,check_transport_http),$(basename $(notdir $(UNIT_SELECTED))))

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
$(B)/test/unit/check_lane_readers: $(B)/libexplain.a $(B)/tools/raftctl/backup/logged_write.o
LIBS_check_lane_readers := -ljansson
$(B)/test/unit/check_transport_http: $(call object,$(HTTP_SOURCES))
LIBS_check_transport_http = $(HTTP_LIBS) -rdynamic
$(B)/test/unit/check_gate_endpoint: $(B)/tools/raftgate/endpoint.o
$(B)/test/unit/check_gate_lanes $(B)/test/unit/check_gate_routing: $(B)/libgateway.a
LIBS_check_gate_lanes := $(addprefix -Xlinker --wrap=,clock_monotonic_ns memory_resize poller_change \
	sockets_accept sockets_obtain_descriptors sockets_receive sockets_send)
LIBS_check_gate_routing := $(LIBS_check_gate_lanes)
# Their names are resolved by the suites themselves.
LIBS_check_resolver := -Wl,--wrap=getaddrinfo
LIBS_check_listen_wildcard := -Wl,--wrap=socket
LIBS_check_socket := -Wl,--wrap=getaddrinfo

# The fuzzers have a memory of their own, which counts.
FUZZ_PARTS := $(B)/libfuzz.a $(B)/libgateway.a $(B)/librooms.a $(filter-out $(B)/common/memory.o,$(WORLD))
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

# Process tests mostly wait, so more of them run than there are cores.
PROCESS_JOBS ?= $(shell echo $$((2 * $(JOBS))))
PROCESS ?=
TIER ?=
.PHONY: process-programs
process-programs: all $(if $(filter release,$(VARIANT)),library $(shell pkg-config --exists raft libuv && echo $(B)/embedded)) $(B)/load $(B)/count.so $(B)/test/unit/bench_kv
process: process-programs ## process tests; one file: PROCESS=test_tls; one test: PROCESS=test_bash; TIER=extended|nightly
	@test/run-process -j $(PROCESS_JOBS) $(TIER:%=--tier %) $(PROCESS_OPTIONS) $(B) $(PROCESS)

# Prints a scenario's trace together with the simulator's own view of the servers.
$(B)/page_truth: $(B)/test/page/main.o $(B)/test/page/truth.o $(addprefix $(B)/lib,sim.a rooms.a history.a explain.a)
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $(filter %.o,$^) $(call GROUP,$(filter %.a,$^)) $(LIBS) -ljansson -o $@
.PHONY: page-test
page-test: $(B)/page_truth $(B)/raftsim ## compare the pages' models with the simulator, in Node.js; TIER=nightly: all designs and lines
	@BUILD_DIR=$(B) TIER=$(TIER) node --test --test-concurrency=$(JOBS) 'test/page/*.test.js'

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
	    test_lab test_lab_archive test_lab_grades test_lab_pre_vote test_lab_service test_lab_skips

.PHONY: examples
examples: all ## the clients of tools/examples in all languages, while servers are killed (tools/setup examples)
	@EXAMPLES="py js go" test/run-process $(B) test_sessions

# The commits of the releases, oldest first. MIXING are those that can share a cluster with this build.
released = $(shell awk '$(1) && $$2 != "-" && $$3 != "-" { print $$$(2) }' test/compat/releases)
MIXING         := $(call released,/^[0-9]/ && $$1 >= 12,2)
LATEST         := $(lastword $(MIXING))
RELEASE        := $(if $(QUICK),$(LATEST),$(call released,/^[1-9]/,2))
LATEST_VERSION := $(lastword $(call released,/^[0-9]/,3))
# With QUICK=yes, only the latest release is built, and it gets only these tests.
QUICK_ROLLING  := test_cold_upgrade.Cold.test_directories_of \
	$(addprefix test_rolling.Rolling.test_,server_by_server snapshots_from a_held_level)
BUILT_RELEASES := $(sort $(RELEASE) $(LATEST) $(if $(QUICK),,$(firstword $(MIXING))))
previous_raftd  = $(CURDIR)/build/previous/$(1)/build/release/raftd
.PHONY: previous rolling released-scenarios abi $(BUILT_RELEASES:%=previous-%) $(RELEASE:%=rolling-%)
previous: $(BUILT_RELEASES:%=previous-%)
$(BUILT_RELEASES:%=previous-%): previous-%:
	@test/build-release $* build/previous/$*
rolling: $(RELEASE:%=rolling-%) ## cold upgrades from all releases, and rolling ones from 0.7.0 on; from one: RELEASE=79b07cd
$(RELEASE:%=rolling-%): rolling-%: all previous
	@PREVIOUS_RAFTD=$(call previous_raftd,$*) BRIDGE_RAFTD=$(call previous_raftd,$(firstword $(MIXING))) \
	    test/run-process -j $(PROCESS_JOBS) $(B) $(if $(QUICK),$(QUICK_ROLLING), \
	    test_cold_upgrade test_rolling_identity $(if $(filter $*,$(MIXING)),test_rolling. test_gateway_upgrade))
$(B)/upgrade-notes: docs/CHANGELOG.md test/compat/releases $(B)/flags
	@test/compat/upgrade-notes $< $(LATEST_VERSION) >$@
released-scenarios: all $(B)/upgrade-notes ## play the scenario files of the latest release
	@test/compat/released-scenarios $(B) $(LATEST) $(B)/upgrade-notes
abi: library previous-$(LATEST) $(B)/upgrade-notes ## fail if the libraries or public names break the latest release's, and the changelog does not say so (tools/setup extended)
	@git show $(LATEST):test/compat/interface.txt >$(B)/released-names
	@test/compat/compare-names $(B)/released-names test/compat/interface.txt $(B)/upgrade-notes
	@for library in $(LIBRARIES:%=lib%.so.0); do \
	    test/compat/compare-abi build/previous/$(LATEST)/build/release/$$library build/previous/$(LATEST)/include \
	        $(B)/$$library server/include $(B)/upgrade-notes || exit; \
	done
	@echo "abi: compatible with $(LATEST_VERSION), apart from the upgrade notes"

.PHONY: interface
interface: all ## add new commands, flags, settings and statistics to test/compat/interface.txt
	@BUILD_DIR=$(abspath $(B)) PYTHONPATH=tools /usr/bin/python3 -B test/process/support/interface.py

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
	@$(CC) -shared -fPIC -Iserver/include tools/examples/library/accounts.c -o build/simcov/accounts.so
	@sed 's/= restore};/= restore, .version = 1, .sync = (void *)abort, .reopen = (void *)abort};/' tools/examples/library/accounts.c | \
	    $(CC) -shared -fPIC -Iserver/include -xc - -o build/simcov/accounts-on-disk.so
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
unit-slow: ## the unit suites that `make test` and `make check` omit; without the slowest: QUICK=yes
	@$(MAKE) --no-print-directory unit UNIT="$(filter-out $(if $(QUICK),$(SLOWEST_SUITES)),$(SLOW_SUITES))"

test: ## unit, scenario and whole-process tests (tools/setup test)
	@MAKE=$(MAKE) test/run-parts "unit QUICK=yes" check-table "scenarios DESIGNS=per-state" process

.PHONY: check nightly
check: lint-quick ## before each commit: lint, unit tests, scenarios and a few process tests (tools/setup lint)
	@$(MAKE) --no-print-directory unit scenarios QUICK=yes DESIGNS=per-state
	@$(MAKE) --no-print-directory process PROCESS="test_alike test_transactions test_fail_over"
nightly: ## what CI omits: every mutant, labs, examples, packages, long sweeps (hours, as root; resumable)
	@test/run-nightly
