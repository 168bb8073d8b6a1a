# The live page, and the copies of two designs and of the rules that it runs. The top Makefile includes this file.
LIVE := tools/raftsim/live
LIVE_MISTAKES := unchanged $(sort $(basename $(basename $(notdir $(wildcard $(LIVE)/mistakes/*.scn)))))
LIVE_DESIGNS := $(foreach name,$(LIVE_MISTAKES),$(B)/variants/per-state.$(name).c $(B)/variants/dispatch-mailbox.$(name).c)
LIVE_RULES := $(LIVE_MISTAKES:%=$(B)/variants/rules.%.c)
LIVE_VARIANTS := $(LIVE_DESIGNS) $(LIVE_RULES)
# decisions.c receives the calls of these rules.
LIVE_WRAP := $(foreach rule,election_answer_pre_vote election_answer_vote append_entries commit_advance,-Wl,--wrap=$(rule))

LIVE_GENERATE := PYTHONPATH=tools:$(LIVE) python3 -B -m generate
LIVE_GENERATOR := tools/mailraft/harness/edits.py $(addprefix $(LIVE)/generate/,__main__.py probes.py variants.py)
# The primer's copy, and the driver that runs it.
LIVE_DRIVER := $(wildcard $(LIVE)/primer/*.c)
LIVE_PRIMER := $(call object,$(LIVE_DRIVER)) $(B)/proto/primer_switched.o
LIVE_DESIGN_INPUTS := $(wildcard server/per_state/*.c server/dispatch/*.c test/planted/designs/flow-*.edit)
LIVE_RULE_INPUTS := $(addprefix server/rules/,append.c commit.c election.c entry.c) $(wildcard test/planted/rules/*.edit)
$(LIVE_DESIGNS) &: $(LIVE_GENERATOR) $(LIVE_DESIGN_INPUTS)
	$(Q)$(LIVE_GENERATE) designs $(B)/variants
$(LIVE_RULES) &: $(LIVE_GENERATOR) $(LIVE_RULE_INPUTS)
	$(Q)$(LIVE_GENERATE) rules $(B)/variants
$(B)/proto/primer_switched.c $(B)/proto/primer_renamed.h &: $(wildcard $(LIVE)/generate/*.py tools/primer/*.[ch])
	$(Q)$(LIVE_GENERATE) primer $(@D)
# The generator puts a condition before each statement.
$(B)/proto/primer_switched.o: private COMPILE_GENERATED += -Wno-dangling-else
$(LIVE_PRIMER) lint analyze: | $(B)/proto/primer_renamed.h $(B)/proto/primer.pb.h $(B)/proto/raft.pb.h
$(B)/variants/catalog.json: $(LIVE_GENERATOR) $(LIVE_DESIGN_INPUTS) $(LIVE_RULE_INPUTS) \
		$(wildcard $(LIVE)/generate/*.py $(LIVE)/*/*.scn tools/primer/*.c)
	$(Q)$(LIVE_GENERATE) catalog $(B)/variants

$(LIVE_VARIANTS:.c=.o): %.o: %.c $(B)/flags | $(B)/proto/raft.pb.h
	$(Q)$(CC) $(COMPILE_GENERATED) -w -O0 -MMD -MP -c $< -o $@
$(B)/$(LIVE)/page.html: tools/page/assemble $(LIVE)/page.html tools/page/colours.css \
		$(addprefix $(LIVE)/,page.css code.css threads.css main.js) $(sort $(wildcard $(LIVE)/*.js)) $(B)/variants/catalog.json
	@mkdir -p $(@D)
	$(Q)$^ >$@
$(B)/$(LIVE)/live.o: $(B)/$(LIVE)/page.html
lint analyze: | $(B)/$(LIVE)/page.html $(B)/tools/page/timeline.html $(B)/tools/page/partitions.html
$(B)/raftsim: $(LIVE_VARIANTS:.c=.o) $(LIVE_PRIMER) $(call object,$(wildcard $(LIVE)/*.c))
$(B)/raftsim: private LINK += $(LIVE_WRAP)

include $(LIVE)/wasm/playground.mk
