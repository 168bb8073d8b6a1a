#!/usr/bin/python3
"""Writes saved benchmark results into the pages that show them, without measuring.

The published results are kept in docs/figures/results.json, from which the pages can be generated again."""
import argparse
import json
import re
import sys
from pathlib import Path

sys.path[0] = str(Path(__file__).resolve().parents[2])
sys.dont_write_bytecode = True
from mailraft.bench import blocks  # noqa: E402
from mailraft.harness import TOP, inputs  # noqa: E402

PAGES = ("docs/performance.md", "tools/mailraft/bench/results.md", "README.md")
RESULTS = "docs/figures/results.json"
BLOCK = re.compile(r"^(<!-- make figures: (\S+) -->\n)(?:(?!<!--).)*(<!-- end -->)$", re.M | re.S)


def encode(results: blocks.Results) -> str:
    """JSON with one line for each part."""
    return "{\n%s\n}\n" % ",\n".join(f"{json.dumps(name)}:{json.dumps(part, separators=(',', ':'))}"
                                     for name, part in results.items())


def render(results: blocks.Results, top: Path) -> dict[str, str]:
    """The new text of each page and chart under `top`."""
    texts = blocks.render(results)
    pages = {name: (top / name).read_text("utf-8") for name in PAGES}
    marked = [found[2] for page in pages.values() for found in BLOCK.finditer(page)]
    if sorted(marked) != sorted(texts):
        raise inputs.BadInput(f"{', '.join(PAGES)} must mark each of these blocks once: {', '.join(texts)}")
    return {name: BLOCK.sub(lambda found: f"{found[1]}{texts[found[2]]}\n{found[3]}", page)
            for name, page in pages.items()} | blocks.charts(results)


def publish(results: blocks.Results, out: Path) -> None:
    """Writes the checkout's pages with these results, and the results themselves, under `out`."""
    if results and results["run"]["smoke"] and out.resolve() == Path(TOP):
        raise inputs.BadInput("these results are from a smoke test; name another directory with --out")
    for name, text in {**render(results, Path(TOP)), **({RESULTS: encode(results)} if results else {})}.items():
        (out / name).parent.mkdir(parents=True, exist_ok=True)
        (out / name).write_text(text, "utf-8")


def read_results(path: Path) -> blocks.Results:
    results = inputs.read_object(str(path))
    if "run" not in results:
        raise inputs.BadInput(f"{path}: this file was not written by make figures")
    return results


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file", nargs="?", type=Path, metavar="FILE",
                        help=f"results of make figures, such as build/release/figures.json (default: {RESULTS})")
    parser.add_argument("--out", type=Path, default=Path(TOP), metavar="DIR",
                        help="write or check the pages under DIR (default: the checkout)")
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a page is stale")
    options = parser.parse_args()
    try:
        published = options.out / RESULTS
        results = read_results(options.file or published) if options.file or published.exists() else {}
        if not options.check:
            publish(results, options.out)
            return 0
        stale = [name for name, text in render(results, options.out).items()
                 if not (options.out / name).exists() or text != (options.out / name).read_text("utf-8")]
    except (OSError, inputs.BadInput) as error:
        sys.exit(f"publish.py: {error}")
    for name in stale:
        print(f"{name} differs from the benchmark results: run make docs")
    return 1 if stale else 0


if __name__ == "__main__":
    sys.exit(main())
