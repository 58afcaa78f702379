"use strict";
const data = JSON.parse(document.getElementById("data").textContent);
const byId = (id) => document.getElementById(id);
const end = data.steps.length - 1;
let now = 0;

function fill(list, lines, before) {
  list.replaceChildren(...lines.map((line) => {
    const item = document.createElement("li");
    item.textContent = line;
    if (before && !before.includes(line)) item.className = "new";
    return item;
  }));
}

function cell(text, before) {
  const cell = document.createElement("td");
  for (const line of text.split("\n").filter((line) => line)) {
    const div = document.createElement("div");
    div.textContent = line;
    cell.append(div);
  }
  if (before !== undefined && before !== text) {
    cell.className = "new";
    if (!before || before.length > 40) return cell;
    const old = document.createElement("small");
    old.textContent = before;
    cell.append(old);
  }
  return cell;
}

const divergence = data.divergence;
if (divergence) {
  byId("difference").textContent = divergence.words;
  byId("sides").replaceChildren(...divergence.sides.map((sides) => {
    const row = document.createElement("tr");
    row.append(...sides.map((text) => {
      const side = cell(text);
      if (sides[0] !== sides[1]) side.className = "differs";
      return side;
    }));
    return row;
  }));
}

// Rows that are empty in every step are left out.
const rows = data.rows.map((name, place) => [name, place]).filter(([, place]) =>
  data.steps.some((step) => step.state.rows[place].some((text) => text)));

function show(step) {
  now = Math.min(Math.max(step, 0), end);
  const { description, changes, sends, notes, mistakes, violations, grid, state } = data.steps[now];
  const before = now > 0 ? data.steps[now - 1].state : undefined;
  byId("place").textContent = `step ${now} of ${end}`;
  byId("description").textContent = description;
  fill(byId("changes"), changes.concat(sends, notes));
  for (const [id, lines] of Object.entries({ mistakes, violations })) {
    byId(id).replaceChildren(...lines.map((line) => {
      const box = document.createElement("div");
      box.textContent = line;
      return box;
    }));
  }
  // `figure/` has escaped all text in it.
  byId("grid").innerHTML = grid;
  byId("divergence").hidden = !divergence || now !== end;
  byId("rows").replaceChildren(...rows.map(([name, place]) => {
    const row = document.createElement("tr");
    const head = document.createElement("th");
    head.textContent = name;
    const cells = state.rows[place].map((text, node) => cell(text, before && before.rows[place][node]));
    row.append(head, ...cells);
    return row;
  }));
  fill(byId("network"), state.network, before && before.network);
  fill(byId("clients"), state.clients, before && before.clients);
  for (const row of document.querySelectorAll(".row")) {
    row.classList.toggle("now", Number(row.dataset.step) === now);
  }
  byId(`row-${now}`).scrollIntoView({ block: "nearest" });
  history.replaceState(null, "", `#${now}`);
}

document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const next = now + 1;
  const back = now - 1;
  const keys = { ArrowDown: next, ArrowRight: next, j: next, ArrowUp: back, ArrowLeft: back, k: back, Home: 0, End: end };
  const to = keys[event.key];
  if (to === undefined) return;
  event.preventDefault();
  show(to);
});
byId("first").addEventListener("click", () => show(0));
byId("back").addEventListener("click", () => show(now - 1));
byId("next").addEventListener("click", () => show(now + 1));
byId("last").addEventListener("click", () => show(end));
for (const row of document.querySelectorAll(".row")) {
  row.addEventListener("click", () => show(Number(row.dataset.step)));
}
// The names of the lanes stay in sight when the picture is scrolled.
const picture = byId("picture");
const names = picture.querySelector("#picture > svg text.head");
function keepHeads() {
  const top = names.getBoundingClientRect().top - picture.getBoundingClientRect().top;
  byId("heads").toggleAttribute("hidden", top >= 0);
}
picture.addEventListener("scroll", keepHeads);
keepHeads();

const named = Number.parseInt(location.hash.slice(1), 10);
const first = data.opens_at_end ? end : 0;
show(Number.isNaN(named) ? first : named);
