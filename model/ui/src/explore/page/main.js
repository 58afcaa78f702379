// Joins Stateright's page, whose script runs after this one, and follows the address.

const FILE_BYTES_MAX = 4 << 20;

/**
 * Stateright's handler of a new address. The handler walks the path, and fills the lists of steps.
 * @type {() => Promise<void>}
 */
let walkPath;

/** Stateright asks for all choices at each step of a path. In a longer path than this, that takes too long. */
const WALKED_STEPS_MAX = 64;

/**
 * The sentence of each step of such a long path. Only the selected step then gets its other choices.
 * @type {string[]}
 */
let longPath = [];

/** How long "Play" shows each step. */
const STEP_MS = 2000;

/** The timer of "Play", or 0. */
let player = 0;

/** One address is shown after the other. */
let routing = Promise.resolve();

// Stateright's page makes its first requests before the model is known, so those get no answer.
window.fetch = () => new Promise(() => {});

/** @param {RequestInfo | URL} route `/.states` and a path */
async function nextSteps(route) {
  if (!served.answers) return host.fetch(String(route));
  const { path, end } = new Address(String(route));
  if (longPath[end] && end !== here.now && end + 1 !== here.now) {
    return Response.json([{ actionIndex: here.path[end + 1], action: longPath[end], state: `${end}`, properties: [] }]);
  }
  return Response.json(await ask({ ask: "next", path }, here));
}

/** Stateright's handler does not say why a walk has failed, but the model does. */
async function refusePath() {
  if (served.answers) await ask({ ask: "next" }, here);
  throw new Error("this path is not possible");
}

/** @param {"start" | "play" | "guarantee" | "run" | "futures" | "none"} page */
function showPage(page) {
  document.body.dataset.page = page;
  element("#start").hidden = page !== "start" && page !== "play";
  element("#guarantee").hidden = page !== "guarantee";
  if (element("#start").hidden) leaveGame();
  if (page !== "run") pause();
}

const showsRun = () => element("#start").hidden && element("#guarantee").hidden;

/** @param {Address} address */
async function showStart(address) {
  searching.abort();
  if (!element("#offered").hasChildNodes()) {
    element("#offered").innerHTML = await ask({ ask: "start" });
    element("#sandbox").before(element("#guarantees"));
  }
  if (element("#start").hidden) scrollTo(0, 0);
  showPage(address.isGame ? "play" : "start");
  // The rest of the page stays usable if a game fails.
  await showGame(address).catch(showProblem);
}

/** @param {Address} address */
async function showGuarantee(address) {
  searching.abort();
  const page = element("#guarantee");
  const name = address.setting.guarantee;
  // A reader who comes back finds the same place, and the same tests unfolded.
  if (page.dataset.name !== name) page.innerHTML = await markupOf(address);
  page.dataset.name = name;
  showPage("guarantee");
  scrollTo(0, history.state?.scrollY ?? 0);
  checkGuarantee(page);
  page.onclick = () => history.replaceState({ scrollY }, "");
}

/** The address in the location bar, with what it leaves out. */
async function wholeAddress() {
  const address = new Address(location.hash);
  if ((address.isGame || address.query.has("guarantee")) && served.answers) return address;
  const namesOnlyTest = address.query.has("test") && !(address.path.length && address.query.has("scope"));
  const name = namesOnlyTest ? address.setting.test : address.query.get("open");
  if (name && served.answers) return new Address(await ask({ ask: "open", name }));
  if (address.path.length === 0) return served.answers ? address : new Address(served.address);
  if (address.query.has("scope")) return address.at(address.now);
  // Stateright's links have no setting.
  const { now } = address;
  address.query = (here.path.length ? here : new Address(served.address)).with("futures", false).with("guarantee", false).query;
  return address.at(now);
}

/** @param {string} [news] what to say below the expression */
async function showAddress(news) {
  const asked = location.hash;
  const address = await wholeAddress();
  if (location.hash !== asked) return;
  if (served.answers && address.query.has("guarantee")) return showGuarantee(address);
  if (address.isGame || address.path.length === 0) return showStart(address);
  if (!served.answers && address.model !== new Address(served.address).model) {
    throw new Error("this link is for another finding, and would lead along other steps here");
  }
  if (asked !== String(address)) history.replaceState(null, "", String(address));
  const isOtherModel = address.model !== here.model || here.path.length === 0;
  const wasElsewhere = !showsRun();
  here = address;
  if (isOtherModel || wasElsewhere) {
    searching.abort();
    Step._NEXT_STEPS = {};
    say("");
    scrollTo(0, 0);
  }
  if (news) say(news);
  if (longPath.length) Step._NEXT_STEPS = {};
  longPath = served.answers && here.end > WALKED_STEPS_MAX ? await ask({ ask: "taken" }, here) : [];
  await Promise.all([walkPath().catch(refusePath), isOtherModel && resetStatus()]);
  showPage(here.query.has("futures") ? "futures" : "run");
  await showView();
}

/** @param {unknown} error */
function showProblem(error) {
  const link = Object.assign(document.createElement("a"), { href: "#", textContent: "To the start" });
  element("#problem").replaceChildren(`${sentence(error)}\n`, link);
  scrollTo(0, 0);
}

/** @param {string} [news] */
function route(news) {
  routing = routing.then(async () => {
    document.body.ariaBusy = "true";
    element("#problem").replaceChildren();
    await showAddress(news).catch((error) => {
      showPage("none");
      showProblem(error);
    });
    document.body.ariaBusy = "false";
  });
  return routing;
}

/** @param {number} steps */
function move(steps) {
  pause();
  // Keys may come faster than their states are shown.
  const address = new Address(location.hash);
  go(address.at(address.now + steps));
}

function pause() {
  clearInterval(player);
  player = 0;
  element("#play").textContent = "Play";
}

/** Plays the path from the selected step, or from its start if the last step is selected. */
function togglePlay() {
  if (player) return pause();
  const show = (/** @type {number} */ step) => {
    go(here.at(step));
    if (step >= here.end) pause();
  };
  player = setInterval(() => show(here.now + 1), STEP_MS);
  element("#play").textContent = "Pause";
  show(here.now === here.end ? 0 : here.now + 1);
}

/** @param {KeyboardEvent} event */
function takeKey(event) {
  // Stateright's handler would take `j` and `k` out of an expression.
  event.stopPropagation();
  if (event.key === "Escape") stopSearch();
  if (event.key === "Enter" && event.target instanceof HTMLElement && event.target.dataset.step) event.target.click();
  const isTaken = event.ctrlKey || event.metaKey || event.altKey || event.target === element("#expression");
  const keys = { ArrowDown: 1, ArrowRight: 1, j: 1, ArrowUp: -1, ArrowLeft: -1, k: -1, Home: -Infinity, End: Infinity };
  const steps = new Map(Object.entries(keys)).get(event.key);
  if (isTaken || !steps || document.body.dataset.page !== "run") return;
  event.preventDefault();
  move(steps);
}

/** @param {MouseEvent} event */
function takeClick({ target }) {
  if (!(target instanceof Element) || document.body.ariaBusy === "true") return;
  // An arrow's title has the fields of its message. Only the dot at the end of one in flight delivers it.
  const fields = target.closest(".picture g :not(.flying)")?.closest("g")?.querySelector("title");
  if (fields) return element(".selected").replaceChildren(fields.textContent ?? "");
  const choice = target.closest("[data-choice]")?.getAttribute("data-choice");
  const step = target.getAttribute("data-step");
  if (choice || step) pause();
  if (choice && here.path[here.now + 1] === Number(choice)) move(1);
  else if (choice) go(here.branch(Number(choice)));
  else if (step) go(here.at(Number(step)));
  else if (target.matches(".toggle-futures")) go(here.with("futures", !here.query.has("futures")));
  else if (target.matches(".run-on")) runOn();
}

function runOn() {
  findHarm(here.at(here.end).playing("").with("futures", here.query.has("mutant")), say);
}

/** @param {SubmitEvent} event */
function takeExpression(event) {
  event.preventDefault();
  const text = /** @type {HTMLInputElement} */ (element("#expression")).value.trim();
  if (!text) return;
  if (event.submitter?.id === "find") findFrom(text, here.branch());
  else addExpression(text);
}

/** @param {SubmitEvent} event */
async function takeName(event) {
  event.preventDefault();
  go(await ask({ ask: "open", name: /** @type {HTMLInputElement} */ (element("#name")).value.trim() }));
}

async function takeFile() {
  const input = /** @type {HTMLInputElement} */ (element("#file"));
  const file = input.files?.[0];
  if (!file) return;
  input.value = "";
  if (file.size > FILE_BYTES_MAX) throw new Error(`a trace has at most ${FILE_BYTES_MAX >> 20} MiB here`);
  go(await ask({ ask: "read", name: file.name, text: await file.text() }));
}

async function begin() {
  walkPath = /** @type {typeof walkPath} */ (window.onhashchange);
  window.onhashchange = null;
  served = await host.served();
  window.fetch = nextSteps;
  element("#ask").hidden = !served.answers;
  element(".home").hidden = !served.answers;
  const { scope, mutant, test, guarantee } = new Address(served.address).setting;
  const textContent = `Open what you asked for: ${test ?? mutant ?? "the protocol"} in the scope ${scope}`;
  Object.assign(element("#asked"), { href: served.address, hidden: !scope || Boolean(guarantee), textContent });
  element("#first").onclick = () => move(-Infinity);
  element("#back").onclick = () => move(-1);
  element("#next").onclick = () => move(1);
  element("#last").onclick = () => move(Infinity);
  element("#play").onclick = togglePlay;
  element("#play-on").hidden = !served.answers;
  element("#play-on").onclick = () => go(here.playing(""));
  element("#sandbox").onclick = (event) => takeGameClick(event).catch((error) => sayInGame(sentence(error)));
  element("#sandbox").onchange = takeBug;
  element("#sandbox").oninput = takeSlider;
  element("#view").onclick = takeClick;
  element("#ask").onsubmit = takeExpression;
  element("#stop").onclick = stopSearch;
  element("#by-name").onsubmit = (event) => takeName(event).catch(showProblem);
  element("#file").onchange = () => takeFile().catch(showProblem);
  element(".main-flex-left button").onclick = () => searchScope().catch(showProblem);
  addEventListener("keydown", takeKey, { capture: true });
  addEventListener("hashchange", () => route());
  let resized = 0;
  addEventListener("resize", () => {
    clearTimeout(resized);
    // A phone resizes its window while it scrolls, which must not restart a game's animation.
    if (showsRun()) resized = setTimeout(() => route(), 200);
  });
  await route();
}

showPage("none");
document.title = "KataKV: a Raft-based key-value store to play with";
// Stateright's script reads the address once before `begin`, and knows no games.
addEventListener("unhandledrejection", (event) => event.reason?.message === "Invalid view: 'play'" && event.preventDefault());
// Otherwise the browser would request an icon.
document.head.insertAdjacentHTML("beforeend", '<link rel="icon" href="data:," />');
element(".main-flex-right > .hscroll").remove();
element(".main-flex-right").prepend(element("#panel"));
element(".header h1 a").setAttribute("href", "#");
element(".header").append(element(".home"));
addEventListener("DOMContentLoaded", () => begin().catch(showProblem));
