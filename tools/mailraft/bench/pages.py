"""Measures the page that shows a run: make bench-page

Size, load time, and frames while its time is moved from the begin to the end, in headless Chromium and by
software rendering. A frame is all of it: the script, the layout, and the drawing of every pixel. Exit: 1 when the
95th percentile of a frame with 100,000 events is 50 ms or more."""
import os
import subprocess
import sys
import tempfile

from mailraft.harness import browser

FRAME_MS_MAX = 50
# Reading a pixel and a height makes the browser do now what it would do before the next picture.
SCRUB = """
  told.load = performance.getEntriesByType("navigation")[0].loadEventStart; told.events = runs[0].events.length;
  const frames = [], one = () => { const at = performance.now(); draw(); screen2d.getImageData(0, 0, 1, 1); void by("logs").offsetHeight; frames.push(performance.now() - at); };
  const sorted = () => frames.splice(0).sort((a, b) => a - b);
  const scrub = () => { for (let i = 0; i <= 300; i++) { moveTo(first + (last - first) * i / 300); one(); } return sorted(); };
  // Moved along, the picture is another one each time.
  const along = () => { for (let i = 0; i <= 300; i++) { left = first + (last - first) * i / 300; cursor = left + 100 / scale; one(); } return sorted(); };
  seeAll(); told.all = scrub(); zoom(50); told.near = along();
"""


# About 1,000 and 100,000 events.
RUNS = ["--seed", "1", "--servers", "3", "--load", "5", "--seconds", "1"], ["--seconds", "270", "--seed", "4"]


def page(build, path, options):
    subprocess.run([os.path.join(build, "raftsim"), "replay", "--html", path] + options,
                   stdout=subprocess.DEVNULL, check=True)


def main():
    if len(sys.argv) != 2 or not browser.BROWSER:
        sys.exit("usage: pages.py BUILD; chromium comes with tools/setup look")
    worst = 0
    print("| events | size | load | frame time, full view: p50, p95 | zoomed and panning: p50, p95 "
          "|\n|---|---|---|---|---|")
    with tempfile.TemporaryDirectory() as directory:
        for options in RUNS:
            path = os.path.join(directory, "run.html")
            page(sys.argv[1], path, options)
            told = browser.look(path, SCRUB)
            if told["errors"]:
                sys.exit("pages.py: page error: " + told["errors"][0])
            figures = ["%.1f, %.1f ms" % (told[name][150], told[name][285]) for name in ("all", "near")]
            print("| %s | %.1f MB | %.2f s | %s | %s |" % (
                format(told["events"], ","), os.path.getsize(path) / 1e6, told["load"] / 1e3, *figures))
            worst = max(told["all"][285], told["near"][285])
    return 1 if worst >= FRAME_MS_MAX else 0


if __name__ == "__main__":
    sys.exit(main())
