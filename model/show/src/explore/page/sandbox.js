// The sandbox. Rust plays the game and draws it: this script only edits the address, and times the frames.

/** An animation takes about this long, within the bounds for one frame. */
const ANIMATION_MS = 9000;
const FRAME_MS = { min: 200, max: 400 };

/** The address of the game that is shown, or is about to be. */
let game = new Address("");

/**
 * What is shown, and the path and model with which that game begins.
 * @type {{start: string, board: Board} | undefined}
 */
let onBoard;

/**
 * The frame that is shown, while an animation runs.
 * @type {Frame | undefined}
 */
let frame;
let frameTimer = 0;

/** The address of the lesson whose caption is shown. */
let lessonHash = "";

/** Whether the user has paused. An action then takes only its own step. */
let isHeld = false;

/**
 * After a pause in an animation: the commands of each frame from there on, and those of the whole game.
 * @type {string[]}
 */
let interrupted = [];

const commandsOf = (/** @type {Address} */ address) => address.query.get("do") ?? "";
const isPaused = () => isHeld || (!frame && Boolean(onBoard?.board.isPaused));

/**
 * @param {object} request
 * @param {Parameters<typeof ask>[2]} [search]
 */
const askGame = (request, about = game, search) => ask({ ask: "play", commands: commandsOf(about), ...request }, about, search);

/** @param {string} commands */
function play(commands, from = game) {
  game = from.playing(commands);
  go(game);
}

function stopAnimation() {
  clearTimeout(frameTimer);
  frame = undefined;
}

function leaveGame() {
  stopAnimation();
  onBoard = undefined;
  element("#sandbox").replaceChildren();
}

/** @param {Address} address */
async function showGame(address) {
  const sandbox = element("#sandbox");
  const asked = location.hash;
  const { lesson, scene = 0, futures } = address.setting;
  if (!address.query.has("scope")) address.query.set("scope", "sandbox");
  if (address.path.length === 0) address.path = [0];
  const start = String(address.playing(""));
  const shown = onBoard?.start === start ? onBoard.board.extent : undefined;
  const width = Math.floor(sandbox.clientWidth / (innerWidth > 760 ? 2 : 1)) - 16;
  /** @type {Board} */
  const board = await (lesson === undefined
    ? askGame(futures ? { want: "futures", width } : { want: "board", shown }, address)
    : ask({ ask: "lesson", lesson, scene }));
  if (location.hash !== asked) return;
  game = board.address ? new Address(board.address) : address;
  isHeld &&= Boolean(shown && commandsOf(address));
  if (!isHeld) interrupted = [];
  if (lesson) lessonHash = asked;
  // A link from outside opens on the page's first lines.
  if (lesson && onBoard) sandbox.scrollIntoView();
  else if (futures) scrollTo(0, 0);
  // The caption of a lesson stays while the reader pauses, or plays on.
  const caption = shown && commandsOf(address) ? sandbox.querySelector(".lesson") : null;
  onBoard = { start: String(game.playing("")), board };
  const focused = sandbox.querySelector(":focus")?.id ?? (lesson ? "onward" : "");
  stopAnimation();
  sandbox.innerHTML = board.markup;
  if (caption) sandbox.prepend(caption);
  document.getElementById(focused)?.focus({ preventScroll: true });
  animate(matchMedia("(prefers-reduced-motion: reduce)").matches ? [] : (board.frames ?? []));
}

/**
 * Shows the frames, and then the board's own state. The buttons are no part of a frame, so they work meanwhile.
 * @param {Frame[]} frames
 */
function animate(frames) {
  const sandbox = element("#sandbox");
  const parts = [...sandbox.querySelectorAll("[data-part]")];
  const end = parts.map((part) => part.innerHTML);
  const ms = Math.max(FRAME_MS.min, Math.min(FRAME_MS.max, ANIMATION_MS / frames.length));
  sandbox.style.setProperty("--frame", `${ms}ms`);
  const next = () => {
    frame = frames.shift();
    (frame?.parts ?? end).forEach((markup, place) => (parts[place].innerHTML = markup));
    sandbox.ariaBusy = String(Boolean(frame));
    showPause();
    if (frame) frameTimer = setTimeout(next, ms);
  };
  next();
}

function showPause() {
  const button = document.getElementById("pause");
  const label = isPaused() ? "Play" : "Pause";
  if (button && button.textContent !== label) button.textContent = label;
}

/**
 * Searches for harm after the game `from`, and goes there.
 * @param {Address} from
 * @param {(text: string) => void} tell
 */
async function findHarm(from, tell) {
  searching.abort();
  const { signal } = (searching = new AbortController());
  const progress = ({ walks = 0 }) => tell(`Searching: ${grouped(walks)} random continuations tried.`);
  const showStop = (/** @type {boolean} */ isShown) =>
    document.querySelectorAll("#stop, #stop-harm").forEach((button) => button.toggleAttribute("hidden", !isShown));
  tell("Searching.");
  showStop(true);
  try {
    const { commands, walks } = await askGame({ want: "harm" }, from, { signal, progress });
    const advice = from.query.has("mutant")
      ? "“Open it step by step” shows how the checker catches this bug."
      : "No bug is on: choose one in the menu.";
    const hint = onBoard ? ` ${advice}` : "";
    tell(commands ? "" : `No harm to the client was found in ${grouped(walks)} random continuations. That proves nothing.${hint}`);
    if (commands) play(commands, from);
  } catch (error) {
    if (searching.signal === signal) tell(signal.aborted ? "The search was stopped." : sentence(error));
  }
  if (searching.signal === signal) showStop(false);
}

/** @param {string} text */
function sayInGame(text) {
  document.getElementById("searched")?.replaceChildren(text);
}

/** @param {Frame} at */
function interrupt(at) {
  // The animation has removed the frames that it has shown.
  const frames = [at, ...(onBoard?.board.frames ?? [])];
  interrupted = [...new Set([...frames.map((it) => it.commands), commandsOf(game)])];
  stopAnimation();
  game = game.playing(at.commands);
  history.pushState(null, "", String(game));
  route();
}

/** What is left of the interrupted animation, unless the user has gone another way. */
function remaining() {
  const place = interrupted.indexOf(commandsOf(game));
  return place < 0 ? [] : interrupted.slice(place + 1);
}

/**
 * What each button does, by its id. Rust has put the `commands` on the button.
 * @type {Record<string, (commands: string) => unknown>}
 */
const GAME_BUTTONS = {
  pause(commands) {
    isHeld = !isPaused();
    showPause();
    if (!isHeld) play(remaining().at(-1) ?? commands);
    else if (frame) interrupt(frame);
  },
  step(commands) {
    if (frame && !isHeld) interrupt(frame);
    else play(remaining()[0] ?? commands);
    isHeld = true;
  },
  undo() {
    const commands = commandsOf(game).split("_");
    const [last, limit] = (commands.pop() ?? "").split(".");
    // A paused game goes back by one step.
    if (isHeld && Number(limit) > 0) commands.push(`${last}.${Number(limit) - 1}`);
    play(commands.join("_"));
  },
  replay: () => (location.hash === lessonHash ? route() : go(lessonHash)),
  break: () => findHarm(game, sayInGame),
  "stop-harm": () => searching.abort("stopped"),
  futures: () => go(game.with("futures", !game.query.has("futures"))),
  "as-steps": async () => go(await askGame({ want: "steps" })),
  async save() {
    const href = `data:text/plain;charset=utf-8,${encodeURIComponent(await askGame({ want: "trace" }))}`;
    Object.assign(document.createElement("a"), { href, download: "game.trace" }).click();
  },
};

/** @param {MouseEvent} event */
async function takeGameClick({ target }) {
  if (!(target instanceof HTMLButtonElement)) return;
  const command = target.dataset.do;
  if (!command) return GAME_BUTTONS[target.id](target.dataset.commands ?? "");
  isHeld = isPaused() && command !== "wait";
  play([commandsOf(game), isHeld ? `${command}.0` : command].filter(Boolean).join("_"));
}

/**
 * In the sandbox, the same actions are played again with the chosen bug.
 * @param {Event} event
 */
function takeBug({ target }) {
  const chosen = new Address(/** @type {HTMLSelectElement} */ (target).value);
  const isSameCluster = game.end === 0 && game.setting.scope.startsWith(chosen.setting.scope);
  if (isSameCluster) chosen.query.set("scope", game.setting.scope);
  play(isSameCluster ? commandsOf(game) : "", chosen);
}
