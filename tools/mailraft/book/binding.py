"""The pages of the book: Markdown as HTML, the frame around it, and a page for every file that is linked to."""
import collections
import os
import re
import shutil
import urllib.parse
from html import escape

from markdown_it import MarkdownIt
from pygments.formatters import HtmlFormatter

from mailraft.book.inserts import Inserts, Mistake, coloured, listing, read
from mailraft.compare import page

FRAME = """<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title><link rel="stylesheet" href="{root}book.css">
<header><a href="{root}index.html">{book}</a><details><summary>Chapters</summary>{contents}</details></header>
<main>
{body}
</main>
</html>
"""
MARKDOWN = MarkdownIt("commonmark", {"highlight": lambda code, language, _: coloured(code, language)}).enable("table")
Chapter = collections.namedtuple("Chapter", "path address title")


def anchor_of(heading):
    """As GitHub makes it, so that the READMEs' links work here too."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def section(tokens, title):
    """What stands under that heading; without a title, all below the first heading."""
    starts = [i for i, token in enumerate(tokens) if token.type == "heading_open"]
    for start in starts:
        if title in (None, tokens[start + 1].content):
            end = next((i for i in starts if i > start and tokens[i].tag <= tokens[start].tag), None)
            return tokens[start + 3:end if title else None]
    raise Mistake("there is no heading '%s'" % title)


class Sheet(page.Html):
    """One page. It also prints the blocks of raftcompare's report."""

    def __init__(self, book, address):
        super().__init__(book.inserts.source)
        self.book = book
        self.root = "../" * address.count("/")
        self.anchors = collections.Counter()
        self.included = []  # files that are sections of this page

    def address(self, ref):
        return self.link(ref.path, "L%d" % ref.line)

    def link(self, path, anchor=""):
        return self.root + self.book.address_of(path) + ("#" + anchor if anchor else "")

    def relink(self, target, origin):
        url = urllib.parse.urlsplit(urllib.parse.unquote(target))
        if url.scheme or url.netloc:
            return target
        path = os.path.normpath(os.path.join(os.path.dirname(origin), url.path)) if url.path else origin
        if path in self.included and not url.fragment:
            return "#" + page.slug(path)
        try:
            return self.link(path, url.fragment)
        except Mistake as mistake:
            self.book.problems.append("%s: %s" % (origin, mistake))
            return ""

    def link_function(self, token, origin):
        """In a chapter, `name()` must be a function of the server, and leads to it."""
        try:
            function = self.book.inserts.find_function(token.content[:-2])
        except Mistake as mistake:
            self.book.problems.append("%s: %s" % (origin, mistake))
            return
        token.type, token.content = "html_inline", self.text(page.Ref(function.file, function.line, token.content))

    def render(self, tokens, origin, deeper=0):
        for i, token in enumerate(tokens):
            if token.type in ("heading_open", "heading_close"):
                token.tag = "h%d" % min(6, int(token.tag[1]) + deeper)
            if token.type == "heading_open":
                anchor = anchor_of(tokens[i + 1].content)
                token.attrSet("id", anchor + ("-%d" % self.anchors[anchor] if self.anchors[anchor] else ""))
                self.anchors[anchor] += 1
            for child in token.children or []:
                for name in {"href", "src"} & set(child.attrs):
                    child.attrSet(name, self.relink(child.attrs[name], origin))
                if child.type == "code_inline" and origin in self.book.chapters and re.fullmatch(r"\w+\(\)", child.content):
                    self.link_function(child, origin)
        text = MARKDOWN.renderer.render(tokens, MARKDOWN.options, {})
        return text.replace("<table>", '<div class="scroll"><table>').replace("</table>", "</table></div>")

    def document(self, path, deeper=0):
        return self.render(MARKDOWN.parse(read(path)), path, deeper)

    def excerpt(self, path, title):
        return self.render(section(MARKDOWN.parse(read(path)), title), path, 0 if title else 1)

    def chapter(self, path):
        tokens, parts = MARKDOWN.parse(read(path)), []
        self.included = re.findall(r"^@include (\S+)", read(path), re.M)
        done = 0
        for i, token in enumerate(tokens):
            if token.type != "inline" or not token.content.startswith(("@", "Q: ")):
                continue
            parts.append(self.render(tokens[done:i - 1], path))
            done = i + 2
            try:
                parts.append(self.question(token.content, path) if token.content.startswith("Q: ")
                             else self.book.inserts.expand(self, token.content))
            except Mistake as mistake:
                self.book.problems.append("%s:%d: %s" % (path, token.map[0] + 1, mistake))
        return "".join(parts) + self.render(tokens[done:], path)

    def question(self, text, origin):
        halves = text[len("Q: "):].split("\nA: ")
        if len(halves) != 2:
            raise Mistake("a question needs one answer, on a line that starts with 'A: '")
        return '<div class="question">%s<details><summary>Answer</summary>%s</details></div>' % tuple(
            self.render(MARKDOWN.parse(half), origin) for half in halves)


class Book:
    def __init__(self, paths, build, out):
        self.out = out
        self.inserts = Inserts(build, out)
        self.problems = []
        self.linked = []  # files and folders of the tree that need a page
        self.chapters = {}  # by path; the first is the preface
        for number, path in enumerate(paths):
            name = os.path.basename(path)[:-len(".md")].split("-", 1)[1] if number else "index"
            self.chapters[path] = Chapter(path, name + ".html", read(path).split("\n")[0].lstrip("# "))
        self.title = self.chapters[paths[0]].title

    def address_of(self, path):
        if path in self.chapters:
            return self.chapters[path].address
        if not os.path.exists(path) or path.startswith(("..", "/")):
            raise Mistake("the link to %s leads to no file of the project" % path)
        if os.path.exists(os.path.join(path, "README.md")):
            path = os.path.normpath(os.path.join(path, "README.md"))
        if path not in self.linked:
            self.linked.append(path)
        return "source/" + path + ("" if path.endswith((".svg", ".png")) else ".html")

    def contents(self, root):
        return "<ol>%s</ol>" % "".join('<li><a href="%s">%s</a></li>' % (root + chapter.address, escape(chapter.title))
                                       for chapter in list(self.chapters.values())[1:])

    def place(self, address):
        path = os.path.join(self.out, address)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        return path

    def save(self, address, text):
        with open(self.place(address), "w", encoding="utf-8") as file:
            file.write(text)

    def framed(self, sheet, title, body):
        return FRAME.format(title=escape(title), root=sheet.root, book=escape(self.title),
                            contents=self.contents(sheet.root), body=body)

    def write_chapter(self, number, chapters):
        chapter = chapters[number]
        sheet = Sheet(self, chapter.address)
        turns = "".join('<a rel="%s" href="%s">%s</a>' % (rel, chapters[other].address, form % escape(chapters[other].title))
                        for rel, other, form in (("prev", number - 1, "← %s"), ("next", number + 1, "%s →"))
                        if 0 <= other < len(chapters))
        head = '<p class="number">Chapter %d</p>' % number if number else ""
        self.save(chapter.address, self.framed(sheet, chapter.title, "%s%s<footer>%s</footer>" % (
            head, sheet.chapter(chapter.path), turns)))

    def write_linked(self, path):
        address = self.address_of(path)
        if not address.endswith(".html"):
            shutil.copyfile(path, self.place(address))
            return
        sheet = Sheet(self, address)
        if os.path.isdir(path):
            body = "<ul>%s</ul>" % "".join('<li><a href="%s">%s</a></li>' % (sheet.link(os.path.join(path, name)), escape(name))
                                           for name in sorted(os.listdir(path)) if not name.startswith((".", "__")))
        else:
            body = sheet.document(path) if path.endswith(".md") else listing(path, anchor="L")
        self.save(address, self.framed(sheet, path, '<p class="number">%s</p>%s' % (escape(path), body)))

    def write(self):
        os.makedirs(os.path.join(self.out, "runs"))
        colours = ["@media (prefers-color-scheme: %s) {\n%s\n}\n" % (
            scheme, "\n".join(HtmlFormatter(style=style).get_token_style_defs("pre")))
            for scheme, style in (("light", "default"), ("dark", "github-dark"))]
        self.save("book.css", page.STYLE + "".join(colours) + read("tools/mailraft/book/book.css"))
        for number in range(len(self.chapters)):
            self.write_chapter(number, list(self.chapters.values()))
        for path in self.linked:  # grows while it is read
            self.write_linked(path)
