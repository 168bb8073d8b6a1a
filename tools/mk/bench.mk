# Benchmarks. The top Makefile includes this file.
##@ Benchmark

.PHONY: bound
bound: $(B)/bound $(B)/load $(B)/machine $(B)/count.so $(B)/slow.so $(B)/embedded ## build raftbench's load generators and no-consensus baseline

.PHONY: bench-small
bench-small: all bound ## compare the cost of a write with the baseline and Redis (a minute; tools/setup bench)
	tools/raftbench --build $(B) --only small

$(B)/replicated_sqlite: tools/examples/library/replicated_sqlite.c tools/examples/library/deterministic_sqlite.h $(B)/libmailraft.a
	@echo "  LINK  $@"
	$(Q)$(CC) -O2 -Iserver/include $(LINK) $(filter-out %.h,$^) $(SHARED_LIBS) -lsqlite3 -o $@
.PHONY: bench-reopen
bench-reopen: $(B)/replicated_sqlite ## time a restart with 200 MiB and 2 GiB of state on disk (5 GB of disk; tools/setup extended)
	@PYTHONPATH=tools python3 -B -m mailraft.bench.reopen $<

.PHONY: bench figures bench-kv
bench: all bound ## compare each design's speed with the previous release; fail below 0.8 (three minutes; tools/setup bench)
	@test/build-release --optimised $(LATEST) build/previous/$(LATEST)-optimised
	tools/raftbench --build $(B) --only quick --rounds 5 --seconds 0.3 \
	    --versus build/previous/$(LATEST)-optimised/build/release
.PHONY: bench-disks
bench-disks: all bound ## check the targets for slow and stopped disks, against the previous release (five minutes)
	@test/build-release --optimised $(LATEST) build/previous/$(LATEST)-optimised
	tools/raftbench --build $(B) --only disk-targets --rounds 10 \
	    --versus build/previous/$(LATEST)-optimised/build/release
.PHONY: bench-release
bench-release: all bound ## compare losses under faults, and speed, with the previous release (16 minutes; tools/setup bench)
	@test/build-release --optimised $(LATEST) build/previous/$(LATEST)-optimised
	tools/raftbench --build $(B) --only fault-regression --rounds 5 \
	    --versus build/previous/$(LATEST)-optimised/build/release
	tools/raftbench --build $(B) --only regression --rounds 15 --seconds 0.3 --fail-if-slower \
	    --versus build/previous/$(LATEST)-optimised/build/release
FIGURES ?=
figures: all bound ## measure the results that the manual and the README publish (35 minutes; root; tools/setup bench; FIGURES=--only PART|--resume|--smoke)
	tools/mailraft/bench/figures.py --build $(B) $(FIGURES)
BENCH ?= 4000000 256
bench-kv: $(B)/test/unit/bench_kv ## measure pauses and speed of a large store (BENCH="4000000 256" needs 5 GB)
	@$< $(BENCH)

.PHONY: bench-collections
bench-collections: $(B)/test/unit/bench_collections ## measure values of 10 million elements (3 GB)
	@PYTHONPATH=tools python3 -B -m mailraft.bench.value_types $<

.PHONY: bench-check
BENCH_CHECK ?= --operations 1000000 --clients 16
bench-check: $(B)/raftcheck ## measure how long raftcheck takes for a million operations of raftstress's clients
	PYTHONPATH=tools python3 -B -m mailraft.stress.pretend $(BENCH_CHECK) $(B)/bench-check.jsonl
	$< --verbose $(B)/bench-check.jsonl
	@rm $(B)/bench-check.jsonl
