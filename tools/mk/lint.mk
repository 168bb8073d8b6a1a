# Linters and static analysis. The top Makefile includes this file.
##@ Lint

C_FILES := $(filter-out $(if $(HTTP),,$(HTTP_SOURCES)) $(if $(MICROHTTPD),,server/raftd/web.c tools/page/site.c),$(shell find common server test tools -name '*.[ch]' 2>/dev/null))
C_SOURCES := $(filter %.c,$(C_FILES))
PYTHON_FILES := $(shell grep -lE '^.!/usr/bin/python3' test/* test/lint/* test/fuzz/* test/planted/* tools/* 2>/dev/null) \
	$(wildcard test/process/*.py test/process/*/*.py test/planted/*.py tools/*/*.py tools/mailraft/*/*.py tools/mailraft/*/*/*.py)
# cppcheck reads a file again for each #if in its headers. These only add annotations, tracing and extern "C".
CPPCHECK_OMITS := -U__clang__ -URULE_WITNESS -U__cplusplus
FORMATTED_BY_14 := $(filter %.c %.h,$(file <.clang-format-ignore))
format_with = $(if $(2),clang-format-$(1) --dry-run -Werror $(2),true)
check_format = $(call format_with,22,$(filter-out $(FORMATTED_BY_14),$(1))) && \
	$(call format_with,14,$(filter $(FORMATTED_BY_14),$(1)))
# QUICK=yes omits cppcheck on the exempt files, and clang on those of them that are not part of the server.
LINT_OMITS = $(if $(QUICK),$(filter %.c,$(file <test/lint-exempt)))
lint: lint-structure ## formatting, static analysis and structure of the whole tree (tools/setup lint); less for exempt files: QUICK=yes
	@$(call check_format,$(C_FILES))
	@printf '%s\n' $(filter-out $(filter test/% tools/%,$(LINT_OMITS)),$(C_SOURCES)) | \
	    xargs -P $(JOBS) -n 8 clang-22 -fsyntax-only -Wthread-safety \
	    -Wno-unknown-warning-option $(STANDARD) $(INCLUDES) -Iserver/include -Wall -Wextra -Werror
	@echo "clang -Wthread-safety: clean"
	@printf '%s\n' $(filter-out $(LINT_OMITS),$(shell find common server test tools -name '*.c')) | \
	    xargs -P $(JOBS) -n 1 cppcheck --quiet --error-exitcode=1 --inline-suppr \
	    -I. -I$(B)/proto $(CPPCHECK_OMITS) --enable=warning,portability --suppress=missingIncludeSystem
	@echo "cppcheck: clean"
	test/lint-new

# The per-file linters are slow, so this gives them only the files with uncommitted changes; outside git, all.
CHANGED = $(wildcard $(shell git status --porcelain --untracked-files=all --no-renames 2>/dev/null | cut -c4-))
.PHONY: lint-quick lint-structure
lint-quick: lint-structure
	@$(call check_format,$(filter %.c %.h,$(CHANGED)))
	$(if $(or $(CHANGED),$(if $(wildcard .git),,all)),test/lint-new $(CHANGED))
lint-structure: all lint-playground ## only the checks of the source's structure; without compiling the mutants: QUICK=yes
	@pyflakes3 $(PYTHON_FILES)
	@! grep -rnE --include='*.py' '^ *(from|import) test_' test/process || \
	    { echo "lint: these lines import a test file; move what they need to test/process/support" >&2; exit 1; }
	test/lint/tags
	tools/raftcompare --check
	tools/raftlab check
	test/lint/rooms
	test/lint/cycles $(B)
	test/lint/states
	test/lint/names
	test/lint/levels
	test/lint/sizes
	test/planted/run $(if $(QUICK),--applies,--check) $(B)

# Only what is shipped: gcc does not see that the tests' and the simulator's allocations end the
# program when they fail. It also takes the result of dup2 for a leak, and ignores what poll has shown.
ANALYZE = $(CC) $(STANDARD) $(ZEROING) -O2 -fanalyzer -Wno-analyzer-fd-leak -Wno-analyzer-fd-use-without-check -Werror \
	$(INCLUDES) -c -o /dev/null
# In these it loses track of a union's tag, or of a memcpy of variable size.
ANALYZE_MISREAD := server/peers/codec.c server/library/status.c
analyze: $(B)/proto/raft.pb.h ## run gcc -fanalyzer on the server and tools, and clang's analyser in depth on new code (tools/setup lint)
	@printf '%s\n' $(filter-out $(ANALYZE_MISREAD) test/% $(SIM_SOURCES) tools/lib/history/% tools/lib/scenario/% tools/mailraft/bench/% tools/examples/%,$(C_SOURCES)) | \
	    xargs -P $(JOBS) -n 1 $(ANALYZE)
	@printf '%s\n' $(ANALYZE_MISREAD) | xargs -n 1 $(ANALYZE) -Wno-analyzer-use-of-uninitialized-value
	@echo "gcc -fanalyzer: clean"
	ANALYSER_NODES=225000 test/lint-new
