# Packages and their tests. The top Makefile includes this file.
##@ Package

.PHONY: check-lua
check-lua: $(B)/raftd ## fail if this build of Lua differs from the one pinned for the platform
	@tools/package/check-lua $<

.PHONY: dist deb
dist: ## build a reproducible source tarball in build/package
	@tools/package/dist build/package $(VERSION)
deb: ## build Debian packages from the tracked files, in build/package (tools/setup package)
	@tools/package/dist build/package $(VERSION) deb

.PHONY: binaries binaries-test
BINARY_ARCHIVE = build/binaries/mailraft-$(VERSION)-linux-$(shell uname -m).tar.gz
binaries: all check-lua ## pack a relocatable archive of the programs in build/binaries (tools/setup binaries)
	@tools/package/binaries $(B) $(BINARY_ARCHIVE) $(BINARIES)
binaries-test: binaries ## test it in fresh Debian 12 and 13 roots, and on glibc 2.34 (root, micromamba; tools/setup platforms)
	@test/platforms/old-glibc $(BINARY_ARCHIVE)
	@test/platforms/binaries $(BINARY_ARCHIVE)

# The planners and runs of raftctl deploy contact no host themselves, so a model can stand in for the hosts.
DEPLOY_PLANNERS := $(addprefix tools/raftctl/deploy/,$(addsuffix .c,hosts journal losses needs package_releases plan \
	refusals restoration restoration_plan rollout run setting_lines step survey user_lines))
$(B)/test/unit/check_deploy_model: $(call object,$(DEPLOY_PLANNERS) $(wildcard test/unit/deploy/model*.c))
$(B)/deploy_verbs: $(call object,$(addprefix test/unit/deploy/,deploy_verbs.c model_host.c)) \
		$(B)/libraftctl.a $(addprefix $(B)/lib,$(addsuffix .a,explain history rooms world))
	@echo "  LINK  $@"
	$(Q)$(CC) $(LINK) $(filter %.o,$^) $(call GROUP,$(filter %.a,$^)) $(LIBS) $(LIBS_raftctl) -o $@
$(B)/libraftctl.a: $(call object,$(filter-out %/main.c,$(wildcard tools/raftctl/*.c tools/raftctl/*/*.c)))

.PHONY: package-test trial reproducible
# The packages from which the tests upgrade.
build/package/previous:
	rm -rf $@.new && mkdir -p $@.new/source
	git archive $(LATEST) | tar -x -C $@.new/source
	env -u CFLAGS -u MAKEFLAGS DEB_BUILD_OPTIONS=noopt $@.new/source/tools/package/dist $(CURDIR)/$@.new $(LATEST_VERSION) deb
	rm -r $@.new/source && mv $@.new $@
# Only the containers install these, so that this machine gets no SSH server.
build/package/hosts:
	rm -rf $@.new && mkdir -p $@.new/ssh
	cd $@.new && apt-get -qq download prometheus-node-exporter
	cd $@.new/ssh && apt-get -qq download openssh-client openssh-server openssh-sftp-server libwrap0 runit-helper
	mv $@.new $@
package-test: deb build/package/previous build/package/hosts $(B)/deploy_verbs ## test the packages, the guide and the runbooks in containers (root; tools/setup nightly)
	lintian --fail-on error,warning build/package/*.changes
	@PACKAGES=$(CURDIR)/build/package test/run-process $(PROCESS_OPTIONS) $(B) test_package test_guide test_host_install \
	    test_runbooks test_apply test_balancer_hosts test_installed_advice test_deploy_restore test_deploy_adopt \
	    test_deploy_faults test_upgrade_drill
trial: deb ## test the packages through an upgrade, full disk, lost host, restore and CA rotation (root; tools/setup nightly)
	@PACKAGES=$(CURDIR)/build/package test/run-process -v -j 1 $(B) test_trial
reproducible: deb ## build the packages again elsewhere, and compare every byte
	@tools/package/dist build/package/again $(VERSION) deb
	@for file in build/package/*.deb build/package/*.tar.gz; do \
	    cmp "$$file" "build/package/again/$${file##*/}" || exit; done
	@echo "the packages and the tarball are the same, byte for byte"

.PHONY: kubernetes-test platform-test
kubernetes-test: all previous-$(LATEST) ## test the manifests against Kubernetes' controllers (root; tools/setup kubernetes)
	@MAKEFLAGS= make -s -C build/previous/$(LATEST) -j$(JOBS) WARNINGS= WERROR= CFLAGS=-O0 build/release/raftctl >/dev/null
	@PREVIOUS_RAFTD=$(CURDIR)/build/previous/$(LATEST)/build/release/raftd test/run-process -j 1 $(B) test_kubernetes.
PLATFORM ?= image debian-13 arm64
platform-test: ## build and run elsewhere: PLATFORM=image|debian-13|arm64 (root; tools/setup platforms)
	@for platform in $(PLATFORM); do MAKEFLAGS= test/platforms/$$platform || exit; done
