NEEDS_console := gateway

# The files of the page are compiled into the binary.
$(BUILD)/gen/ui/files.h: node/features/console/ui/pack.sh $(wildcard $(addprefix node/features/console/ui/*.,html css js svg))
	@mkdir -p $(@D)
	$(SAY) PACK $@
	$(Q)$< $(filter-out %.sh,$^) >$@
$(FLAVOURS:%=$(BUILD)/%/node/features/console/feature.o): $(BUILD)/gen/ui/files.h
