"""Checks a folder of pages: every link has its file and anchor, and nothing is loaded from a network."""
import html.parser
import os
import urllib.parse

# Markdown links to the playground, the slides and so on by their paths in the built site.
SITE = "build/site/"


class Links(html.parser.HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.anchors, self.targets = set(), []
        if path.endswith(".html"):
            with open(path, encoding="utf-8") as file:
                self.feed(file.read())

    def handle_starttag(self, tag, attributes):
        for name, value in attributes:
            if name == "id":
                self.anchors.add(value)
            elif name in ("href", "src"):
                self.targets.append((tag, value))


def check(folder, is_part=False):
    """The number of links checked, and what is wrong. Links to other sites are not followed.

    If the folder is only a part of the site, links to the other parts are left to the site's own check."""
    paths = [os.path.join(directory, name) for directory, _, names in os.walk(folder) for name in names]
    pages = {os.path.relpath(path, folder): Links(path) for path in sorted(paths)}
    count, broken = 0, []
    for name, page in pages.items():
        for tag, target in page.targets:
            url = urllib.parse.urlsplit(urllib.parse.unquote(target))
            if url.scheme or url.netloc:
                if tag != "a" and url.scheme != "data":
                    broken.append("%s: %s needs a network" % (name, target))
                continue
            path = os.path.normpath(os.path.join(os.path.dirname(name), url.path)) if url.path else name
            if is_part and path.startswith("../"):
                continue
            count += 1
            other = pages.get(path)
            has_parameters = url.path.endswith("playground/index.html") and "=" in url.fragment
            if other is None or url.fragment and not has_parameters and url.fragment not in other.anchors:
                broken.append("%s: the link to %s is broken" % (name, target))
    return count, broken
