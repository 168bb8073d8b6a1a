// Draws the report of a partition sweep. README.md describes its data.
const FILTERS = {
  "failed or inconclusive checks": row => row.results.some(result => result.failure || result.unclear),
  "named shapes": row => row.pattern.shape,
  "all patterns": () => true,
  "three servers": row => row.pattern.servers === 3,
  "five servers": row => row.pattern.servers === 5,
  "total outages": row => row.results.some(result => result.served?.length === 0),
  "total outages despite a connected majority":
    row => row.pattern.must_serve && row.results.some(result => result.served?.length === 0),
  "safety violations": row => row.results.some(result => result.safety === "violated"),
  "lost writes": row => row.results.some(result => result.lost),
};

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children.filter(Boolean));
  return made;
}

function seconds(ms) {
  return typeof ms === "number" ? `${(ms / 1000).toFixed(2)} s` : "not seen";
}

function graph(pattern, result) {
  const ids = Array.from({length: pattern.servers}, (_, index) => index + 1);
  const angle = id => 2 * Math.PI * (id - 1) / ids.length;
  const place = id => [48 * Math.sin(angle(id)), -48 * Math.cos(angle(id))];
  const isCut = (from, to) => pattern.cut.some(pair => pair[0] === from && pair[1] === to);
  const link = (from, to) => {
    const [x1, y1] = place(from), [x2, y2] = place(to);
    const kind = isCut(from, to) ? "broken" : isCut(to, from) ? "one-way" : "";
    const arrow = `<path d="M8 0L-5 6V-6Z" transform="translate(${(x1 + x2) / 2} ${(y1 + y2) / 2})
      rotate(${Math.atan2(y2 - y1, x2 - x1) * 180 / Math.PI})"/>`;
    return `<line class="${kind}" x1="${x1}" y1="${y1}" x2="${x2}" y2="${y2}"/>${kind === "one-way" ? arrow : ""}`;
  };
  const links = ids.flatMap(a => ids.slice(a).map(b => isCut(a, b) ? link(b, a) : link(a, b)));
  const servers = ids.map(id => `<g transform="translate(${place(id)})">
    <circle r="13" class="${result.served.includes(id) ? "served" : ""} ${result.leader === id ? "leader" : ""}"/>
    <text>${id}${pattern.lagging.includes(id) ? "*" : ""}</text></g>`);
  return element("div", {innerHTML: `<svg aria-hidden="true" viewBox="-64 -66 128 ${ids.length === 3 ? 110 : 124}">
    ${links.join("")}${servers.join("")}</svg>`});
}

function evidence(data, result) {
  if (result.logs)
    return [element("a", {href: result.report}, "Report"), " · ", element("a", {href: result.logs}, "Logs")];
  if (!result.scenario)
    return [];
  const run = new URLSearchParams({run: result.scenario, at: `${result.cut_ns}ns`});
  return [element("a", {href: `${data.playground}#${run}`, className: "play"}, "Playground"), " · ",
    element("a", {href: `data:text/plain,${encodeURIComponent(result.scenario)}`, download: "partition.scn"},
      "Scenario")];
}

function column(data, pattern, result, title) {
  const line = (text, className = "") => element("p", {className}, text);
  const measured = result.served ? [
    graph(pattern, result),
    line(result.leader ? `Leader: ${result.leader}` : "No leader"),
    result.served.length ? line(`Served: ${result.served.join(", ")}`) : line("No server served", "bad"),
    line(`Outage: ${seconds(result.outage_ms)}`),
    line(`Rejoin: ${seconds(result.rejoin_ms)}`),
    "terms" in result && line(`New terms: ${result.terms}`),
    result.lost && line(`Lost writes: ${result.lost}`, "bad"),
    result.stale && line(`Stale reads: ${result.stale}`, "bad")] : [];
  return element("div", {}, element("b", {}, title), ...measured,
    result.safety && line(`Safety: ${result.safety}`, result.safety === "kept" ? "" : "bad"),
    result.failure && line(`Failed: ${result.failure}`, "bad"),
    result.unclear && line(`Inconclusive: ${result.unclear}`, "bad"),
    element("p", {}, ...evidence(data, result)),
    result.why && element("details", {}, element("summary", {}, "Why"), element("pre", {}, result.why)));
}

function card(data, {pattern, results}) {
  return element("section", {},
    element("h2", {}, pattern.shape ? `${pattern.shape} (${pattern.name})` : pattern.name),
    element("p", {className: "soft"}, pattern.prospect),
    element("div", {className: "results"},
      ...results.map((result, index) => column(data, pattern, result, data.columns[index]))));
}

function totals(data) {
  const connected = data.rows.filter(row => row.pattern.must_serve);
  const count = test => results => `${results.filter(test).length} of ${results.length}`;
  const spread = (field, format) => results => {
    const values = results.map(result => result[field]).filter(Number.isFinite).sort((a, b) => a - b);
    return values.length ? `${format(values[values.length >> 1])}; ${format(values.at(-1))}` : "";
  };
  const lines = [
    ["Service with a connected majority", connected,
      results => count(result => result.served.length)(results.filter(result => result.served))],
    ["Outage in those patterns: median; longest", connected, spread("outage_ms", seconds)],
    ["Rejoin: median; longest", data.rows, spread("rejoin_ms", seconds)],
    ["New terms: median; most", data.rows, spread("terms", String)],
    ["Lost writes: median; most", data.rows, spread("lost", String)],
    ["Safety violations", data.rows,
      results => results.some(result => result.safety) ? count(result => result.safety === "violated")(results) : ""],
    ["Failed or inconclusive checks", data.rows, count(result => result.failure || result.unclear)],
  ].map(([title, rows, sum]) => [title, ...data.columns.map((_, index) => sum(rows.map(row => row.results[index])))]);
  const tableRow = (tag, cells) => element("tr", {}, ...cells.map(text => element(tag, {}, text)));
  return [tableRow("th", ["", ...data.columns]),
    ...lines.filter(cells => cells.slice(1).some(Boolean)).map(cells => tableRow("td", cells))];
}

const [source, method, table, filter, main] =
  ["data", "method", "totals", "filter", "patterns"].map(id => document.getElementById(id));
const data = JSON.parse(source.textContent);
method.textContent = data.method;
table.append(...totals(data));
main.style.setProperty("--card", `${5 + 9 * data.columns.length}rem`);
for (const [value, test] of Object.entries(FILTERS)) {
  if (data.rows.some(test))
    filter.append(element("option", {value}, `${value} (${data.rows.filter(test).length})`));
}
filter.onchange = () => main.replaceChildren(...data.rows.filter(FILTERS[filter.value]).map(row => card(data, row)));
filter.onchange();
