# The primer, which shares no code with the server and is not installed. The top Makefile includes this file.
##@ Primer

PRIMER_OBJECTS := $(call object,$(wildcard tools/primer/*.c)) $(B)/proto/primer.pb.o
.PHONY: primer
all: primer
primer: $(B)/primer ## build only the primer, a complete small Raft (tools/primer)
$(B)/primer: $(PRIMER_OBJECTS)
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $^ -lprotobuf-nanopb -o $@

$(B)/proto/primer.pb.c $(B)/proto/primer.pb.h &: tools/primer/primer.proto tools/primer/primer.options
	@mkdir -p $(@D)
	@echo "  PROTO $@"
	$(Q)PATH=/usr/bin:$$PATH protoc --proto_path=$(<D) --nanopb_opt=-I$(<D) --nanopb_out=$(@D) $<
$(PRIMER_OBJECTS) $(B)/test/unit/primer/check_primer.o lint analyze: | $(B)/proto/primer.pb.h

# The suite supplies the clock, the network and the clients, and observes the syncs.
$(B)/test/unit/check_primer: $(filter-out %/main.o %/network.o %/clients.o %/sockets.o,$(PRIMER_OBJECTS))
LIBS_check_primer := -Wl,--wrap=clock_ms,--wrap=wait_until,--wrap=pthread_cond_signal,--wrap=fdatasync
# test_primer.py links the suite with mutants.
process-programs: $(if $(filter release,$(VARIANT)),$(B)/test/unit/primer/check_primer.o)
