// Which panels are on screen. A narrow screen has room for one of a step's panels, and tabs for the others.
import {act} from "./control.js";
import {DECISIONS} from "./decisions.js";
import {add, by, changed, update} from "./dom.js";
import {TABLE} from "./rules.js";
import {showsCode, where} from "./where.js";

const PANEL_NAMES = {ring: "Cluster", logs: "Logs", table: "Table", code: "Code"};

const isCodePanel = panel => panel === "table" || panel === "code";
export const needsCode = step => panelsOf(step).some(isCodePanel);
export const isAboutCode = step => isCodePanel(panelsOf(step)[0]);

// The most important one comes first.
export function panelsOf(step) {
  if (step.panels) return step.panels;
  return TABLE[step.view] ? ["table", "code"] : DECISIONS[step.view] || step.view === "change" ? ["code", "ring"] : ["ring", "logs"];
}

function drawTabs(panels) {
  by("tabs").replaceChildren();
  for (const panel of panels.length > 1 ? panels : [])
    add(by("tabs"), "button", {id: "tab-" + panel, class: "tab"}, PANEL_NAMES[panel]).onclick = () => act(() => { where.panel = panel; });
}

// `step` is undefined in free play. Once the user has shown or hidden the code, the step no longer chooses.
export function drawLayout(step) {
  const panels = step && !where.code ? panelsOf(step) : showsCode() ? ["code", "table", "ring", "logs"] : ["ring", "logs"];
  const frontPanel = panels.includes(where.panel) ? where.panel : panels[0];
  if (changed("panels", panels)) drawTabs(panels);
  for (const tab of by("tabs").children) update(tab, {"aria-pressed": tab.id === "tab-" + frontPanel});
  update(document.body, {"data-panels": panels.join(" "), "data-front": frontPanel, "data-view": step ? step.view : ""});
}
