// The two searches: "Find from here", and "Run to completion".

const NOT_BEGUN = "“Run to completion” has not begun.";
const FOUND = "The search has found a counterexample: its link is among the properties.";

const OTHERS = "every other property";
const OWN = "your own properties";

/** How often progress is shown. Drawing takes processor time from the search. */
const PROGRESS_MS = 500;

/** Stops the search that runs. */
let searching = new AbortController();

/** How far "Run to completion" is, as a sentence. */
let completion = NOT_BEGUN;

/** @type {{json: StatusJson, progress: "Not begun" | "Running" | "Cut off" | "Done"} | undefined} */
let lastStatus;

const grouped = (/** @type {number} */ count) => count.toLocaleString("en");
const restriction = () => (here.setting.only ? `, only on paths where ${here.setting.only.join(" and ")}` : "");

/** Stateright's own checker searches a finding of `test --promises`. The protocol is searched as by "Find from here". */
const isStaterights = () => !served.answers;

/**
 * Searches from the end of `from`, and shows the progress. There is no result after an error, or if another search
 * or another model has taken over.
 * @param {{text: string, renews: boolean, states?: number}} wanted
 * @param {Address} from
 * @param {(soFar: Figures) => void} [show]
 * @returns {Promise<Searched | undefined>}
 */
async function search(wanted, from, show) {
  searching.abort();
  const { signal } = (searching = new AbortController());
  const began = performance.now();
  let figures = { states: 0, unique: 0, depth: 0 };
  let shownAt = began;
  const progress = (/** @type {Figures} */ soFar) => {
    figures = soFar;
    if (performance.now() - shownAt < PROGRESS_MS) return;
    shownAt = performance.now();
    show?.(soFar);
    const rate = Math.round((1000 * soFar.unique) / (performance.now() - began));
    say(`Searching: ${grouped(soFar.unique)} unique states, ${grouped(rate)} a second, at step ${soFar.depth}.`);
  };
  say("Searching.");
  element("#stop").hidden = false;
  try {
    const result = await ask({ ask: "find", ...wanted }, from, { signal, progress });
    return { ...figures, ...result };
  } catch (error) {
    if (!signal.aborted) say(sentence(error), true);
    return signal.reason === "stopped" ? { ...figures, end: "stopped" } : undefined;
  } finally {
    if (searching.signal === signal) element("#stop").hidden = true;
  }
}

/**
 * @param {string} text
 * @param {Address} from
 */
async function findFrom(text, from, renews = false) {
  const result = await search({ text, renews }, from);
  if (result?.end === "found") {
    history.pushState(null, "", result.address);
    const steps = result.steps === 1 ? "1 more step" : `${result.steps} more steps`;
    await route(result.steps ? `Found after ${steps}, from step ${from.end}.` : "Found in this very state.");
  } else if (result?.end === "exhausted") {
    const budgets = renews ? "with new budgets" : "in this scope";
    const states = `${grouped(result.unique)} states from step ${from.end} on`;
    say(`${result.wanted} in none of the ${states}, ${budgets}${restriction()}.`);
    element("#renew").hidden = renews;
    element("#renew").onclick = () => findFrom(text, from, true);
  } else if (result) {
    say(`The search was ${result.end} after ${grouped(result.unique)} states, nothing found so far.`);
  }
}

function showCompletion() {
  const line = document.querySelector(".banner .search");
  if (line) line.textContent = completion;
  showProperties();
}

/**
 * What the markup of a state says about properties: which to list by name, and which the state violates.
 * @param {ParentNode} view
 * @returns {{named: string[], violated: string[]}}
 */
function propertiesIn(view) {
  const data = view.querySelector("data.properties")?.getAttribute("value");
  const { named = [], violated = [] } = JSON.parse(data ?? "{}");
  const isOwnViolated = here.setting.always && view.querySelectorAll(".banner .broken").length > violated.length;
  return { named, violated: isOwnViolated ? [...violated, OWN] : violated };
}

/** Lists the properties, each with what the search has found, unless the shown state violates it. */
function showProperties() {
  if (!lastStatus) return;
  const { json, progress } = lastStatus;
  const { named, violated } = propertiesIn(element("#view"));
  // Stateright's checker reports each property that it has. Our own search reports only the violated ones.
  const names = isStaterights() ? [] : [...named, ...violated, ...(here.setting.always ? [OWN] : []), OTHERS];
  const paths = new Map(json.properties.map(([, name, path]) => [name, path]));
  const listed = [...new Set([...paths.keys(), ...names])];
  const status = new Status({ ...json, properties: listed.map((name) => ["Always", name, paths.get(name) ?? null]) });
  const isFound = json.properties.some(([, , path]) => path);
  const marks = { "Not begun": "Not searched", Running: "Searching", "Cut off": "Nothing found so far", Done: "Safety holds" };
  // A search does not go beyond every violation.
  const mark = marks[isFound && progress === "Done" ? "Cut off" : progress];
  const broken = violated.map((name) => (listed.includes(name) ? name : OTHERS));
  // A finding of `test --promises` does not name its property, so none is called "Not searched" beside it.
  const isUnnamed = !served.answers && progress === "Not begun" && document.querySelector(".banner .broken");
  for (const property of status.properties) {
    if (property.discoveryPath) property.summary = "Counterexample found: ";
    else if (broken.includes(property.name)) property.summary = "Violated here: ";
    else property.summary = isUnnamed ? "" : `${mark}: `;
  }
  if (listed.length === 1 && listed[0] === OTHERS) status.properties[0].name = "every safety property";
  status.progress = progress;
  app.status(status);
}

/**
 * Fills Stateright's panel. By itself that says "Searching" before a search, and "Safety holds" after half of one.
 * @param {StatusJson} json
 * @param {"Not begun" | "Running" | "Cut off" | "Done"} progress
 * @param {string} text
 */
function showStatus(json, progress, text) {
  lastStatus = { json, progress };
  completion = text;
  showCompletion();
}

const allHold = (/** @type {number} */ unique) =>
  `The search has visited all ${grouped(unique)} unique states: every safety property holds in each${restriction()}.` +
  " This search does not check liveness or recoverability.";

async function watchStateright(hasBegun = false) {
  /** @type {StatusJson} */
  const json = await (await host.fetch("/.status")).json();
  const soFar = `${grouped(json.state_count)} states, nothing found so far.`;
  const found = json.properties.filter(([, , path]) => path).map(([, name]) => name);
  if (!json.done && !hasBegun && json.state_count <= 1) {
    showStatus(json, "Not begun", NOT_BEGUN);
  } else if (!json.done) {
    showStatus(json, "Running", found.length ? FOUND : `The search is running: ${soFar}`);
    setTimeout(watchStateright, PROGRESS_MS, true);
  } else if (json.state_count >= served.statesMax) {
    showStatus(json, "Cut off", found.length ? FOUND : `The search was cut off after ${soFar}`);
  } else {
    showStatus(json, "Done", found.length ? FOUND : allHold(json.unique_state_count));
  }
}

/**
 * The status of a search that is not Stateright's.
 * @param {Figures} [result]
 * @returns {StatusJson}
 */
function ownStatus(result) {
  return {
    done: true,
    model: here.setting.scope,
    state_count: result?.states ?? 0,
    unique_state_count: result?.unique ?? 0,
    max_depth: result ? result.depth + 1 : 0,
    recent_path: result?.recent ?? "none",
    properties: [],
  };
}

async function resetStatus() {
  if (isStaterights()) await watchStateright();
  else showStatus(ownStatus(), "Not begun", NOT_BEGUN);
}

async function searchScope() {
  if (isStaterights()) {
    await host.fetch("/.runtocompletion", { method: "POST" });
    return watchStateright(true);
  }
  if (app.status().progress === "Running") return;
  /** @param {Figures} [soFar] */
  const showRunning = (soFar) => showStatus(ownStatus(soFar), "Running", "The search is running.");
  showRunning();
  // On a phone the button is far below the panel, which has the progress and "Stop".
  element("#answers").scrollIntoView({ block: "nearest" });
  // `--states` is about the model of the command line.
  const states = new Address(served.address).model === here.model ? served.statesMax : 0;
  const result = await search({ text: "", renews: false, states }, here.at(0).branch(), showRunning);
  if (!result) return resetStatus();
  const status = ownStatus(result);
  if (result.address) {
    const found = new Address(result.address);
    const { violated } = propertiesIn(new DOMParser().parseFromString(await markupOf(found), "text/html"));
    status.properties = (violated.length ? violated : [OTHERS]).map((name) => ["Always", name, found.path.join("/")]);
  }
  if (result.end === "found") showStatus(status, "Done", FOUND);
  else if (result.end === "exhausted") showStatus(status, "Done", allHold(result.unique));
  else showStatus(status, "Cut off", `The search was ${result.end} after ${grouped(result.states)} states, nothing found so far.`);
  say(completion);
}
