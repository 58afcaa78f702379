// Shows the selected state. Markup comes only from Rust, which escapes it. All other text is set as text.

/** In pixels. */
const STAGE_FONT_MIN = 9.5;

/** @param {string} selector */
function element(selector) {
  const found = document.querySelector(selector);
  if (!(found instanceof HTMLElement)) throw new Error(`the page has no ${selector}`);
  return found;
}

/** @param {unknown} error */
function sentence(error) {
  return `Error: ${error instanceof Error ? error.message : error}`;
}

/**
 * Says something below the expression.
 * @param {string} text
 */
function say(text, isError = false) {
  element("#said").textContent = text;
  element("#said").classList.toggle("error", isError);
  element("#renew").hidden = true;
}

/**
 * @param {Address} address
 * @returns {Promise<string>}
 */
async function markupOf(address) {
  if (!served.answers) return app.selectedStep().svg ?? "This state has no picture.";
  // The scroll bar needs some room.
  const width = Math.max(0, element("#view").clientWidth - 20);
  return ask({ ask: address.query.has("futures") ? "futures" : "view", now: address.now, width }, address);
}

async function showView() {
  const markup = await markupOf(here);
  const view = element("#view");
  const unfolded = [...view.querySelectorAll("details[class][open]")].map((details) => details.className);
  const scrolled = view.querySelector(".picture")?.scrollTop ?? 0;
  keepFocus(view, () => (view.innerHTML = markup));
  for (const details of view.querySelectorAll("details")) details.open = unfolded.includes(details.className);
  element("#place").textContent = `step ${here.now} of ${here.end}`;
  showExpressions();
  showCompletion();
  if (!view.querySelector(".picture")) return;
  markUnfair();
  fitStage();
  scrollToStep(scrolled);
}

/**
 * If a control in `view` has the focus, then after `redraw` the control with the same text has it, or else the first one.
 * @param {HTMLElement} view
 * @param {() => unknown} redraw
 */
function keepFocus(view, redraw) {
  const focused = view.querySelector(":focus");
  redraw();
  if (!focused) return;
  const controls = [...view.querySelectorAll("a, button, summary")].filter((control) => control instanceof HTMLElement);
  const same = controls.find((control) => control.textContent === focused.textContent);
  (same ?? controls[0])?.focus({ preventScroll: true });
}

/** A button for each expression whose values are shown, which removes that expression. */
function showExpressions() {
  /** @type {string[]} */
  const shown = here.setting.shown ?? [];
  const buttons = shown.map((text) => {
    const button = document.createElement("button");
    const others = shown.filter((other) => other !== text);
    button.textContent = `${text} ×`;
    button.title = "No longer show this value";
    button.onclick = () => go(here.with("shown", others.length && others));
    return button;
  });
  element("#shown").replaceChildren(...buttons);
}

/** @param {string} text */
async function addExpression(text) {
  const address = here.with("shown", [...new Set([...(here.setting.shown ?? []), text])]);
  try {
    // A wrong expression does not get into the address.
    await markupOf(address);
    say("");
    go(address);
  } catch (error) {
    say(sentence(error), true);
  }
}

/** After the end of the faults, the model still offers crashes and the messages that were lost. */
function markUnfair() {
  const fair = JSON.parse(element(".explored").dataset.fair ?? "null");
  for (const link of document.querySelectorAll(".main-flex-left > ul:last-of-type a")) {
    if (fair && !fair.includes(link.textContent)) {
      link.classList.add("unfair");
      link.setAttribute("title", "The faults have ended: this is no step of a fair run");
    }
  }
}

/** Shrinks a picture of long logs or many nodes until the page needs no scrolling. */
function fitStage() {
  const view = element("#view");
  const figure = view.querySelector(".stage .figure");
  if (!(figure instanceof HTMLElement) || view.querySelector("details[open]")) return;
  let size = parseFloat(getComputedStyle(figure).fontSize);
  while (view.scrollHeight > view.clientHeight && size > STAGE_FONT_MIN) figure.style.fontSize = `${(size -= 0.5)}px`;
}

/**
 * Keeps the selected step in sight, in the list and in the picture. The picture begins with a whole row.
 * @param {number} scrolled where the picture was before
 */
function scrollToStep(scrolled) {
  const list = element(".path-list");
  list.scrollTop = element(".path-list .is-selected-state").offsetTop - list.clientHeight / 2;
  const picture = element(".picture");
  const svg = /** @type {SVGElement} */ (picture.firstElementChild);
  const whole = svg.getBoundingClientRect();
  const rows = [...picture.querySelectorAll(".row")].map((row) => row.getBoundingClientRect());
  // One step of a finding may have many rows.
  const selected = served.answers ? here.now : rows.length - 1;
  const fits = (/** @type {DOMRect} */ row) => rows[selected].bottom - row.top <= picture.clientHeight;
  const from = whole.top + Math.min(scrolled, whole.height - picture.clientHeight) - 2;
  const first = rows.slice(0, selected).find((row) => row.top >= from && fits(row)) ?? rows[selected];
  const top = first.top - whole.top;
  svg.style.marginBottom = `${Math.max(0, top + picture.clientHeight - whole.height)}px`;
  picture.scrollTo(0, top);
}
