// The address of the page, and requests about it. `address.rs` says what an address means.

/** With other values for these keys, a path means other steps, or a search has another result. */
const MODEL_KEYS = ["scope", "mutant", "release", "always", "only", "question"];

class Address {
  /** @param {string} hash */
  constructor(hash) {
    const [path, query] = hash.split("?");
    this.isGame = path.split("/")[1] === "play";
    this.path = path.split("/").slice(2).filter(Boolean).map(Number);
    this.query = new URLSearchParams(query);
  }

  /** The number of the last step. */
  get end() {
    return this.path.length - 1;
  }

  /** The number of the selected step. Stateright counts it from the end. */
  get now() {
    return Math.max(0, this.end - Math.max(0, parseInt(this.query.get("offset") ?? "") || 0));
  }

  get model() {
    return JSON.stringify(MODEL_KEYS.map((key) => this.query.get(key)));
  }

  /** @returns {Record<string, any>} */
  get setting() {
    const entries = [...this.query].map(([key, value]) => {
      const isPlainName = ["guarantee", "test"].includes(key) && !value.startsWith('"');
      return [key, isPlainName || ["scope", "mutant", "do"].includes(key) ? value : JSON.parse(value)];
    });
    return Object.fromEntries(entries);
  }

  /**
   * The same address with another value for `key`, or without one if `value` is 0 or false.
   * @param {string} key
   * @param {unknown} value
   */
  with(key, value) {
    const other = new Address(String(this));
    if (value) other.query.set(key, JSON.stringify(value));
    else other.query.delete(key);
    return other;
  }

  /** @param {number} step */
  at(step) {
    return this.with("offset", this.end - Math.max(0, Math.min(this.end, step)));
  }

  /**
   * The path up to the selected step, and then `choices`.
   * @param {number[]} choices
   */
  branch(...choices) {
    const other = this.at(this.end);
    other.path = [...this.path.slice(0, this.now + 1), ...choices];
    return other;
  }

  /**
   * The game in which `commands` follow the selected step.
   * @param {string} commands
   */
  playing(commands) {
    const other = this.branch().with("do", false);
    other.isGame = true;
    if (commands) other.query.set("do", commands);
    return other;
  }

  toString() {
    return `#/${this.isGame ? "play" : "steps"}/${this.path.join("/")}?${this.query}`;
  }
}

/** The address of the run that is shown, or was shown last. */
let here = new Address("");

/** @type {Served} */
let served;

/** @param {Address | string} address */
function go(address) {
  location.hash = String(address);
}

/**
 * Asks `Explorer::answer`.
 * @param {object} request
 * @param {Address} [about]
 * @param {{signal: AbortSignal, progress: (soFar: Figures) => void}} [search]
 * @returns {Promise<any>}
 */
async function ask(request, about, search) {
  /** @type {{progress?: Figures, answer?: unknown, error?: string}} */
  let last = {};
  const take = (/** @type {string} */ line) => {
    last = JSON.parse(line);
    if (last.progress) search?.progress(last.progress);
  };
  await host.converse(JSON.stringify({ setting: about?.setting, path: about?.path, ...request }), take, search?.signal);
  if (last.answer === undefined) throw new Error(last.error ?? "the model has not answered");
  return last.answer;
}
