# The playground: the live page with the simulator compiled to WebAssembly. ../live.mk includes this file.
##@ Playground
W := build/wasm
EMSCRIPTEN := /usr/share/emscripten
# Debian's emcc is too old for C23, so it compiles only the third-party code, and links.
WASM_CC ?= clang-22 -std=c23 --target=wasm32-unknown-emscripten -mcpu=mvp --sysroot=$(EMSCRIPTEN)/cache/sysroot \
	-iwithsysroot/include/compat
WASM_COMPILE := -D_GNU_SOURCE -Os -Wno-dangling-else -I. -I$(B)/proto -I$(W)/include -I$(W)/sources/nanopb
WASM_LINK := -O2 -g0 --no-entry -sASYNCIFY -sALLOW_MEMORY_GROWTH -sINITIAL_MEMORY=64MB -sMALLOC=none -sASSERTIONS=0 \
	-sMODULARIZE -sEXPORT_NAME=createModule -sENVIRONMENT=web -sEXPORTED_RUNTIME_METHODS=allocateUTF8,UTF8ToString \
	-sEXPORTED_FUNCTIONS=_playground_request,_playground_reply,_malloc,_free

# These need Linux, Lua or OpenSSL, or are not used by a live session. An undefined symbol fails the link.
WASM_OMITTED := $(addprefix common/,tls% sha256.c process.c tcp.c vfs_posix.c listeners.c caller.c resolver.c credentials.c) \
	$(addprefix server/,kv/lua/% library/% raftd/% clients/% peers/%) tools/lib/history/event_times.c tools/lib/gateway/% \
	$(addprefix tools/raftsim/,commands/% explore/% differ/% partitions/% port/% world/fiber.c play/sweep.c play/shrink.c \
		play/cpu_limit.c live/live.c live/tabs.c)
WASM_SOURCES := $(filter-out $(WASM_OMITTED),$(COMMON_SOURCES) $(SERVER_SOURCES) $(SIM_SOURCES) $(PROTO_SOURCES) \
	$(wildcard tools/lib/*/*.c $(LIVE)/*.c) $(LIVE_DRIVER) $(B)/proto/primer_switched.c \
	$(addprefix tools/raftsim/,why.c audit.c fault_words.c)) \
	$(addprefix server/peers/,codec.c faults.c frame.c message_fields.c secret.c) \
	$(addprefix server/library/,last_copy.c salvage.c) \
	$(addprefix server/clients/,access/access.c access/rule_names.c access/written_users.c commands/status_text.c) \
	$(addprefix server/clients/push/,blocking_form.c blocking_steps.c keyspace_classes.c tracking_table.c waiters.c \
		subscribers.c topic_table.c)
wasm_object = $(patsubst %.c,$(W)/%.o,$(1))

.PHONY: playground playground-test
playground: build/playground/index.html ## the live simulator as one file for any browser (tools/setup playground)
playground-test: playground $(B)/raftsim ## test it in Chromium and Firefox (tools/setup browsers)
	@test/run-process -j 1 $(B) test_playground.

# Links the native objects of the same sources, so that `make lint` checks the lists above without emscripten.
# Only functions that emscripten discards call WASM_UNREACHED.
WASM_UNREACHED := digest_equal hmac_sha256
.PHONY: lint-playground $(B)/libplayground.a
$(B)/libplayground.a: $(call object,$(WASM_SOURCES:$(B)/%=%) tools/raftsim/world/fiber.c)
	$(Q)rm -f $@ && ar rcsT $@ $^
lint-playground: $(LIVE)/wasm/exports.c $(LIVE)/wasm/omitted.c $(LIVE_VARIANTS:.c=.o) $(B)/libplayground.a
	$(Q)$(CC) $(COMPILE_GENERATED) $(LINK) $(LIVE_WRAP) -nostartfiles -e playground_request $^ -lprotobuf-nanopb -ljansson \
	    $(WASM_UNREACHED:%=-Wl,--defsym=%=playground_request) -o $(B)/playground-check || \
	    { echo "lint: the playground does not link: update WASM_SOURCES in $(LIVE)/wasm/playground.mk" >&2; exit 1; }

$(W)/sources/fetched:
	@command -v emcc >/dev/null || { echo "emcc is missing: run tools/setup playground" >&2; exit 69; }
	$(LIVE)/wasm/fetch-sources $(@D)
	@mkdir -p $(W)/include
	cp $(addprefix /usr/include/,xxhash.h jansson.h jansson_config.h) $(W)/include
	@touch $@

$(W)/%.o: %.c $(W)/sources/fetched | $(B)/proto/raft.pb.h
	@mkdir -p $(@D)
	@echo "  EMCC  $@"
	$(Q)$(WASM_CC) $(WASM_COMPILE) -MMD -MP -c $< -o $@

$(call wasm_object,$(LIVE_DRIVER) $(B)/proto/primer_switched.c): | $(B)/proto/primer_renamed.h $(B)/proto/primer.pb.h
$(W)/server/kv/kv_script_keys.o $(W)/server/kv/commands/kv_execute_sort.o: private WASM_COMPILE += -include $(LIVE)/wasm/omitted.h
# With _GNU_SOURCE, emscripten's string.h declares basename without parameters, which in C23 contradicts libgen.h.
$(W)/server/settings/rewrite.o: private WASM_COMPILE += -U_GNU_SOURCE -D_DEFAULT_SOURCE

# The store needs memory aligned to 16 bytes. Emscripten's prebuilt malloc aligns to 8.
$(W)/libraries.o: $(W)/sources/fetched
	@touch $(W)/include/jansson_private_config.h
	$(Q)emcc $(WASM_COMPILE) -w -fno-builtin -DHAVE_STDINT_H -DHAVE_UNISTD_H -DMALLOC_ALIGNMENT=16 -r -o $@ \
		$(W)/sources/nanopb/pb_*.c $(W)/sources/jansson/src/*.c $(addprefix $(EMSCRIPTEN)/system/lib/,dlmalloc.c sbrk.c)

$(W)/libsim.a: $(call wasm_object,$(WASM_SOURCES)) $(LIVE)/wasm/playground.mk
	$(Q)rm -f $@ && emar rcs $@ $(filter %.o,$^)

$(W)/module.js: $(call wasm_object,$(wildcard $(LIVE)/wasm/*.c) $(LIVE_VARIANTS)) $(W)/libraries.o $(W)/libsim.a
	@echo "  LINK  $@"
	$(Q)NODE_PATH=/usr/share/nodejs emcc $(WASM_LINK) $(LIVE_WRAP) $^ -o $@

build/playground/index.html: $(LIVE)/wasm/bundle.py $(B)/$(LIVE)/page.html $(W)/module.js
	@mkdir -p $(@D)
	$(Q)python3 -B $(wordlist 1,3,$^) mailraft=LICENSE nanopb=$(W)/sources/nanopb/LICENSE.txt \
		Jansson=$(W)/sources/jansson/LICENSE xxHash=/usr/share/doc/libxxhash-dev/copyright \
		"Emscripten and musl=/usr/share/doc/emscripten/copyright" >$@.part
	@mv $@.part $@ && echo "Open $@ in a browser."

ifneq ($(filter playground% site% $(W)/%,$(MAKECMDGOALS)),)
-include $(shell find $(W) -name '*.d' 2>/dev/null)
endif
