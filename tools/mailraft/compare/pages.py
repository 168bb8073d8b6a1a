"""Pages for a browser: how each design plays a scenario, with its control flow; and a folder of those to begin with."""
import functools
import glob
import html
import json
import os
import subprocess
import textwrap

from mailraft.compare import drawing, flow, lecture

FIRST = "tools/page/scenarios/*.scn"
FIGURES = ["test/scenarios/16-figure-7.scn", "test/scenarios/17-figure-8.scn"]

INDEX = """<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>mailraft: introductory pages</title>
<style>
:root { color-scheme: light dark }
body { font: 16px/1.5 system-ui, sans-serif; max-width: 46em; margin: 2em auto; padding: 0 1em }
dt { font-weight: 600; margin-top: 1em } dd { margin: 0 }
</style>
<h1>mailraft</h1>
<!-- site -->
<p>Each page shows one run of the shipped servers in all three designs: who leads, every message, every log. Click an
arrow to see the rule of the paper and the lines that handled it.</p>
<dl>%s</dl>
</html>
"""


def description(path):
    """The paragraphs at the head of a scenario, but for what is drawn."""
    lines = []
    with open(path, encoding="utf-8") as file:
        for line in file:
            if not line.startswith("#"):
                break
            lines.append(line[1:].rstrip())
    paragraphs = "\n".join(lines).split("\n\n")
    return [" ".join(text.split()) for text in paragraphs if not any(line.startswith("  ") for line in text.split("\n"))]


@functools.cache
def flows(source):
    """{design: {"threads", "picture"}}, each step with the lines around it."""
    found = {design: flow.threads(source, design) for design in source.variants}
    steps = [step for threads in found.values() for thread in threads.values() for step in thread.values()]
    for step in steps + [state for step in steps for state in step.get("states", {}).values()]:
        file, line = source.files[step["path"]], step["line"]
        function = file.function_at(line)
        step["code"] = textwrap.dedent("\n".join(file.lines[max(function.line, line - 4) - 1:min(function.end, line + 8)]))
    return {design: {"threads": found[design], "picture": picture}
            for design, picture in drawing.control_flows(found).items()}


def write(source, build, scenario, seed, path, design="all", drawings=True, paper=False):
    """Makes one page. Returns whether the scenario held; a page is there also when it did not."""
    words = [os.path.join(build, "raftsim"), "play", scenario, "--design", design, "--seed", str(seed), "--html", path]
    words += ["--paper"] if paper else []
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        print("raftcompare: %s\n%s" % (" ".join(words), done.stdout))
    if done.returncode > 1:
        return False
    with open(path, encoding="utf-8") as file:
        text = file.read()
    legend = [drawing.LEGEND + " Click a box for its code."] if drawings else []
    about = "\n".join(description(scenario) + legend).replace("</", "<\\/").replace("<!", "<\\!")
    for place, filled in (('id="flows">{}<', json.dumps(flows(source) if drawings else {}).replace("<", "\\u003c")), ('id="description"><', about)):
        text = text.replace(place, place.replace("{}", "")[:-1] + filled + "<", 1)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    print("wrote " + path)
    return done.returncode == 0


def write_all(source, build, directory):
    """Makes them all, and index.html. Returns whether all scenarios held."""
    os.makedirs(directory, exist_ok=True)
    held, items = True, []
    for scenario in sorted(glob.glob(FIRST)) + FIGURES:
        name = os.path.basename(scenario)[:-len(".scn")].split("-", 1)[1]
        held = write(source, build, scenario, 1, os.path.join(directory, name + ".html")) and held
        items.append((name + ".html", name.replace("-", " "), description(scenario)))
    lecture.write(source, os.path.join(directory, "slides.html"), directory)
    items.append(("slides.html", "a lecture", ["Slides that compare a loop for each state with dispatch on the message."]))
    index = os.path.join(directory, "index.html")
    with open(index, "w", encoding="utf-8") as file:
        file.write(INDEX % "".join('<dt><a href="%s">%s</a></dt><dd>%s</dd>\n' % (
            link, html.escape(title), html.escape(" ".join(text))) for link, title, text in items))
    print("wrote " + index)
    return held
