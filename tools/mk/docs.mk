# The generated parts of the manual, the comparison of the designs, and the book. The top Makefile includes this file.
##@ Documentation

.PHONY: compare
compare: all ## the designs side by side: build/compare/report.md and report.html
	tools/raftcompare --build $(B)

.PHONY: mistakes
mistakes: all ## plant the same mistakes in each design, and regenerate their table in docs/designs.md
	@PYTHONPATH=tools python3 -B -m mailraft.compare.mistakes $(B)

.PHONY: restart-table
restart-table: all ## measure what client libraries see in restarts and crashes, for the manual (15 minutes; root; tools/setup extended, libraries and newer)
	rm -rf build/restarts && mkdir build/restarts
	RESTART_RESULTS=build/restarts test/run-process -j1 $(B) test_restarts.Table; \
	    status=$$?; tools/docs/restart_table.py --results build/restarts && exit $$status

.PHONY: pages
pages: all ## generate slides and HTML timelines: build/pages/index.html
	tools/raftcompare --build $(B) --pages build/pages

.PHONY: book
.PHONY: docs check-docs
docs: $(B)/raftd $(B)/raftctl ## regenerate the command, setting, limit, metric, scenario and raftctl references in docs/
	@tools/docs/generate.py $(B)
	@tools/docs/readme_excerpt.py
	@tools/docs/restart_table.py
	@tools/mailraft/bench/publish.py
check-docs: $(B)/raftd $(B)/raftctl ## fail if a reference or quoted message is stale, or a link, target, setting or installed example is wrong
	@tools/docs/generate.py --check $(B)
	@tools/docs/readme_excerpt.py --check
	@tools/docs/restart_table.py --check
	@tools/mailraft/bench/publish.py --check
	@tools/docs/check_links.py
	@tools/docs/check_names.py
	@tools/docs/check_messages.py docs/log-messages.md
	@scratch=$$(realpath "$$(mktemp -d)") && trap 'rm -rf "$$scratch"' EXIT && \
	    $(MAKE) -s install-manual DESTDIR= PREFIX="$$scratch" && python3 -B tools/docs/check_installed.py "$$scratch"

book: $(B)/raftsim ## "Raft in three control flows": build/book/index.html (tools/setup book)
	@tools/mailraft/book/build.py --build $(B) --out build/book

.PHONY: site site-test
site: book pages playground lab-archive ## the manual, book, slides, playground and labs in build/site (tools/setup site)
	tools/raftcompare --build $(B) --no-measure --out build/comparison
	@PYTHONPATH=tools /usr/bin/python3 -B -m mailraft.site.build $(LAB_ARCHIVE)
site-test: site ## test the site in Chromium (tools/setup look)
	@test/run-process -j 1 $(B) test_site.
