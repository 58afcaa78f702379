// The searches: "Find from here", "Run to completion", and the check on the page of a guarantee.

const NOT_BEGUN = "“Run to completion” has not begun.";
const FOUND = "The search has found a counterexample: its link is among the properties.";

const OTHERS = "every other property";
const OWN = "your own properties";
const GOES_ON = "the search can go on";

/** How often progress is shown. Drawing takes processor time from the search. */
const PROGRESS_MS = 500;

/** Stops the search that runs. */
let searching = new AbortController();

/** How far "Run to completion" is, as a sentence. */
let completion = NOT_BEGUN;

/** @type {{json: StatusJson, progress: "Not begun" | "Running" | "Cut off" | "Done", isIdle: boolean} | undefined} */
let lastStatus;

const grouped = (/** @type {number} */ count) => count.toLocaleString("en");
const restriction = () => (here.setting.only ? `, only on paths where ${here.setting.only.join(" and ")}` : "");

/** Stateright's checker cannot go on after "Stop", or after another early end. */
let isStaterightSpent = false;

/** Stateright's checker has the model of the command line. Any other model is searched as by "Find from here". */
const isStaterights = () => !served.answers || (new Address(served.address).model === here.model && !isStaterightSpent);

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
    say(endedEarly(result.gap ?? `was ${result.end}`, result.unique));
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
  return { named: [], violated: [], ...JSON.parse(data ?? "{}") };
}

/** Lists the properties: before a search with their value in the shown state, and then with what the search has found. */
function showProperties() {
  if (!lastStatus) return;
  const { json, progress, isIdle } = lastStatus;
  const hasBegun = progress !== "Not begun";
  const { named, violated } = propertiesIn(element("#view"));
  // Stateright's checker reports each property that it has. Our own search reports only the violated ones.
  const isListed = !served.answers || json.properties.some(([, name]) => name === GOES_ON);
  const names = new Set(isListed ? violated : [...named, ...violated, ...(here.setting.always ? [OWN] : []), OTHERS]);
  for (const [, name] of json.properties) names.delete(name);
  const status = new Status({ ...json, properties: json.properties.concat([...names].map((name) => ["Always", name, null])) });
  const hasEndedEarly = progress === "Done" && counterexamples(json).length > 0;
  const marks = { "Not begun": "Holds here", Running: "Searching", "Cut off": "Nothing found so far", Done: "Safety holds" };
  // A search does not go beyond every violation.
  const mark = hasEndedEarly ? "No verdict" : marks[progress];
  for (const property of status.properties) {
    const isExample = property.expectation === "Sometimes";
    if (property.discoveryPath) property.summary = isExample ? "Example found: " : "Counterexample found: ";
    else if (violated.includes(property.name)) property.summary = "Violated here: ";
    else if (property.name === OWN && isIdle && mark === marks.Done) property.summary = "Not exercised: ";
    else if (isExample && mark === marks.Done) property.summary = "Example not found: ";
    else if (property.expectation === "Eventually" && mark === marks.Done) property.summary = "No counterexample found: ";
    // Only the protocol's markup says which properties its state violates.
    else property.summary = hasBegun || served.answers ? `${mark}: ` : "";
    if (property.name === OTHERS || (!hasBegun && served.answers)) property.expectation = isExample ? "Sometimes" : "";
  }
  status.properties = status.properties.filter((it) => it.name !== GOES_ON && (hasBegun || !served.answers || !it.expectation));
  // Stateright has this property whenever an expression watches the search, even if that is only a constraint.
  if (!here.setting.always && !here.setting.question) {
    status.properties = status.properties.filter((it) => it.name !== OWN || it.discoveryPath);
  }
  const others = status.properties.find((it) => it.name === OTHERS);
  if (others) others.name = status.properties.length === 1 ? "every safety property" : "every other safety property";
  if (served.answers) status.model = here.setting.scope;
  status.progress = hasEndedEarly ? "Ended with a counterexample" : progress;
  element(".main-flex-left").classList.toggle("searched", hasBegun);
  app.status(status);
}

/** @param {StatusJson} json */
const counterexamples = (json) => json.properties.filter(([kind, name, path]) => path && kind !== "Sometimes" && name !== GOES_ON);

/**
 * Fills Stateright's panel. By itself that says "Searching" before a search, and "Safety holds" after half of one.
 * @param {StatusJson} json
 * @param {"Not begun" | "Running" | "Cut off" | "Done"} progress
 * @param {string} text
 */
function showStatus(json, progress, text, isIdle = false) {
  lastStatus = { json, progress, isIdle };
  completion = text;
  showCompletion();
}

/**
 * Shows the end of a search that has visited every state, and has found no counterexample.
 * @param {StatusJson} json
 * @param {Doubts} doubts
 */
function showAllHold(json, { idle }) {
  const sentences = [
    `The search has visited all ${grouped(json.unique_state_count)} unique states: every safety property holds in each${restriction()}.`,
    idle && `But your property was not exercised: \`${idle}\` never applied.`,
    served.answers && here.setting.mutant && "So this scope does not show the mutant's bug, and may never trigger it.",
    "This search does not check liveness or recoverability.",
  ];
  showStatus(json, "Done", sentences.filter(Boolean).join(" "), Boolean(idle));
}

/** Stateright counts no further state during the search that goes ahead of it. */
const after = (/** @type {number} */ states) => (states > 1 ? ` after ${grouped(states)} states` : "");

/**
 * @param {string} gap
 * @param {number} states
 */
const endedEarly = (gap, states) => `The search ${gap}${after(states)}, nothing found so far.`;

async function watchStateright(hasBegun = false) {
  /** @type {StatusJson} */
  const json = await (await host.fetch("/.status")).json();
  /** @type {Doubts} */
  const doubts = served.answers && json.done ? await (await host.fetch("/.doubts")).json() : {};
  if (served.answers && new Address(served.address).model !== here.model) return;
  const isFound = counterexamples(json).length > 0;
  if (!json.done && !hasBegun && json.state_count <= 1) return showStatus(json, "Not begun", NOT_BEGUN);
  if (!json.done) {
    showStatus(json, "Running", isFound ? FOUND : `The search is running: nothing found${after(json.state_count)}.`);
    setTimeout(watchStateright, PROGRESS_MS, true);
  } else if (doubts.gap) {
    isStaterightSpent = true;
    showStatus(json, "Cut off", endedEarly(doubts.gap, json.state_count));
  } else if (served.statesMax && json.state_count >= served.statesMax) {
    showStatus(json, "Cut off", isFound ? FOUND : endedEarly("was cut off", json.state_count));
  } else if (isFound) {
    showStatus(json, "Done", FOUND);
  } else {
    showAllHold(json, doubts);
  }
  if (!hasBegun || !served.answers) return;
  say(completion);
  element("#stop").hidden = json.done;
}

function stopSearch() {
  if (element("#guarantee").hidden) searching.abort("stopped");
  if (!served.answers || !isStaterights() || lastStatus?.progress !== "Running") return;
  isStaterightSpent = true;
  host.fetch("/.stop", { method: "POST", headers: { "Content-Type": "application/json" } });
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
  if (app.status().progress === "Running") return;
  if (isStaterights()) {
    await host.fetch("/.runtocompletion", { method: "POST" });
    return watchStateright(true);
  }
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
  else if (result.end === "exhausted") showAllHold(status, result);
  else showStatus(status, "Cut off", endedEarly(result.gap ?? `was ${result.end}`, result.states));
  say(completion);
}

/**
 * Searches each scope on the page of a guarantee, and shows the verdict. Leaving the page ends the search.
 * @param {HTMLElement} page
 */
async function checkGuarantee(page) {
  const { signal } = (searching = new AbortController());
  const result = element("#guarantee .result");
  const rows = [...page.querySelectorAll(".scopes tr")].filter((row) => row instanceof HTMLElement);
  const total = () => grouped(rows.reduce((sum, row) => sum + Number(row.dataset.unique ?? 0), 0));
  try {
    for (const [count, row] of rows.entries()) {
      if (row.dataset.unique) continue;
      const link = row.querySelector("a");
      const scope = new Address(link?.hash ?? "");
      const soFar = count ? ` No violation in the ${total()} states so far.` : "";
      result.textContent = `Checking now: scope ${count + 1} of ${rows.length}.${soFar}`;
      /** @type {Searched} */
      const found = await ask({ ask: "find", text: "", renews: false }, scope, { signal, progress() {} });
      if (found.end !== "exhausted") {
        const words = found.address ? "VIOLATED: open the counterexample" : "Not shown: the search was cut off";
        const textContent = `${words} in the scope ${link?.textContent}.`;
        result.classList.add("broken");
        return result.replaceChildren(Object.assign(document.createElement("a"), { href: found.address ?? scope, textContent }));
      }
      row.dataset.unique = String(found.unique);
      row.querySelector(".searched")?.replaceChildren(`${grouped(found.unique)} states`);
    }
    result.classList.add("holds");
    result.textContent = `Its safety properties hold: this page has just searched all ${total()} states of its ${rows.length} scopes.`;
  } catch (error) {
    if (!signal.aborted) result.textContent = sentence(error);
  }
}
