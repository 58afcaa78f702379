// The sandbox and the lessons. Rust plays the game and draws it: this script only edits the address, and times the frames.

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
 * The frame that is shown, unless the board shows the end of the game.
 * @type {Frame | undefined}
 */
let frame;
let frameTimer = 0;

/**
 * The slides of each scene that was opened. The keys of `shows` name parts of the picture.
 * @type {Record<string, {slides: {markup: string, shows: object}[]}>}
 */
const scenes = {};

/** Whether the user has paused. An action then takes only its own step. */
let isHeld = false;

/**
 * The markup of each part of the board: at the end of the game, and as it is shown.
 * @type {{end: string[], shown: string[]}}
 */
let parts = { end: [], shown: [] };

/** Counts the user's moves, so that a frame is dropped if it arrives after the next one. */
let moves = 0;

/** Frames are requested one at a time, however fast the slider moves. */
let seeking = Promise.resolve();

const slider = () => /** @type {HTMLInputElement} */ (element("#slider"));
const commandsOf = (/** @type {Address} */ address) => address.query.get("do") ?? "";
const isPaused = () => isHeld || (!frame && Boolean(onBoard?.board.isPaused));

/**
 * @param {object} request
 * @param {Parameters<typeof ask>[2]} [search]
 */
const askGame = (request, about = game, search) => ask({ ask: "play", commands: commandsOf(about), ...request }, about, search);

/** The game up to the frame that is shown. */
function shownGame() {
  return frame ? game.at(frame.pathSteps ?? game.end).playing(frame.commands) : game;
}

/** @param {string} commands */
function play(commands, from = game) {
  if (frame && onBoard) onBoard.board.extent = frame.extent;
  stopAnimation();
  frame = undefined;
  game = from.playing(commands);
  if (location.hash === String(game)) route();
  else go(game);
}

function stopAnimation() {
  clearTimeout(frameTimer);
  moves += 1;
}

function leaveGame() {
  stopAnimation();
  frame = onBoard = undefined;
  parts = { end: [], shown: [] };
  element("#sandbox").replaceChildren();
}

/** @param {Address} address */
async function showLesson(address) {
  const sandbox = element("#sandbox");
  const asked = location.hash;
  const { lesson, scene = 0, sentence = 0 } = address.setting;
  const { slides } = (scenes[`${lesson}/${scene}`] ??= await ask({ ask: "lesson", lesson, scene }));
  if (location.hash !== asked) return;
  const slide = slides[Number(sentence)];
  if (!slide) throw new Error("this scene has no such sentence");
  const goesBack = document.activeElement?.id === "backward";
  leaveGame();
  showFrame(undefined);
  sandbox.innerHTML = slide.markup;
  for (const name of Object.keys(slide.shows)) element(`[data-name=${name}]`).classList.add("pointed");
  element(goesBack ? "#backward[href], #onward" : "#onward").focus({ preventScroll: true });
  scrollTo(0, 0);
}

/** @param {KeyboardEvent} event */
function takeLessonKey(event) {
  const id = { ArrowLeft: "backward", ArrowRight: "onward" }[event.key];
  if (id && !(event.ctrlKey || event.metaKey || event.altKey || event.shiftKey)) document.getElementById(id)?.click();
}

addEventListener("keydown", takeLessonKey, { capture: true });

/** @param {Address} address */
async function showGame(address) {
  if (address.query.has("lesson")) return showLesson(address);
  const sandbox = element("#sandbox");
  const asked = location.hash;
  const { futures } = address.setting;
  if (!address.query.has("scope")) address.query.set("scope", "sandbox");
  if (address.path.length === 0) address.path = [0];
  const start = String(address.playing(""));
  const shown = onBoard?.start === start ? onBoard.board.extent : undefined;
  const width = Math.floor(sandbox.clientWidth / (innerWidth > 760 ? 2 : 1)) - 16;
  /** @type {Board} */
  const board = await askGame(futures ? { want: "futures", width } : { want: "board", shown }, address);
  if (location.hash !== asked) return;
  game = address;
  isHeld &&= Boolean(shown && commandsOf(address));
  if (futures) scrollTo(0, 0);
  onBoard = { start: String(game.playing("")), board };
  const focused = sandbox.querySelector(":focus")?.id ?? "";
  stopAnimation();
  sandbox.innerHTML = board.markup;
  document.getElementById(focused)?.focus({ preventScroll: true });
  const end = [...sandbox.querySelectorAll("[data-part]")].map((part) => part.innerHTML);
  parts = { end, shown: end };
  animate(matchMedia("(prefers-reduced-motion: reduce)").matches ? [] : (board.frames ?? []));
}

/**
 * Shows a frame, or else the end of the game. A part that stays the same is kept, or its buttons would miss a click.
 * @param {Frame | undefined} next
 */
function showFrame(next) {
  const sandbox = element("#sandbox");
  const focused = sandbox.querySelector(":focus")?.id ?? "";
  const markups = next?.parts ?? parts.end;
  sandbox.querySelectorAll("[data-part]").forEach((part, place) => {
    if (markups[place] !== parts.shown[place]) part.innerHTML = markups[place];
  });
  document.getElementById(focused)?.focus({ preventScroll: true });
  parts.shown = markups;
  frame = next;
  sandbox.classList.toggle("earlier", Boolean(frame));
  if (markups.length) slider().value = String(frame?.extent.steps ?? slider().max);
  showPause();
}

/**
 * Shows the frames, and then the end of the game.
 * @param {Frame[]} frames
 */
function animate(frames) {
  const ms = Math.max(FRAME_MS.min, Math.min(FRAME_MS.max, ANIMATION_MS / frames.length));
  element("#sandbox").style.setProperty("--frame", `${ms}ms`);
  const next = () => {
    showFrame(frames.shift());
    if (frame) frameTimer = setTimeout(next, ms);
  };
  next();
}

/**
 * Shows the frame after a step, and plays on from there unless the user has paused.
 * @param {number} step
 */
function seek(step) {
  stopAnimation();
  const move = moves;
  slider().value = String(step);
  if (step >= Number(slider().max)) return showFrame(undefined);
  const show = async () => {
    const found = move === moves && (await askGame({ want: "frame", step }));
    if (move !== moves) return;
    showFrame(found);
    if (!isHeld) frameTimer = setTimeout(() => seek(step + 1), FRAME_MS.max);
  };
  seeking = seeking.then(show).catch((error) => sayInGame(sentence(error)));
}

/** @param {Event} event */
function takeSlider({ target }) {
  if (target !== slider()) return;
  isHeld = slider().value !== slider().max;
  seek(slider().valueAsNumber);
}

function showPause() {
  element("#sandbox").ariaBusy = String(Boolean(frame) && !isHeld);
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

/**
 * What each button does, by its id. Rust has put the `commands` on the button.
 * @type {Record<string, (commands: string) => unknown>}
 */
const GAME_BUTTONS = {
  pause(commands) {
    isHeld = !isPaused();
    showPause();
    if (isHeld) stopAnimation();
    else if (frame) seek(slider().valueAsNumber + 1);
    else play(commands);
  },
  step(commands) {
    const next = slider().valueAsNumber + 1;
    isHeld = true;
    if (next < Number(slider().max)) seek(next);
    else play(commands);
  },
  undo() {
    const commands = commandsOf(shownGame()).split("_");
    const [last, limit] = (commands.pop() ?? "").split(".");
    // A paused game goes back by one step.
    if (isHeld && Number(limit) > 0) commands.push(`${last}.${Number(limit) - 1}`);
    play(commands.join("_"), shownGame());
  },
  break: () => findHarm(shownGame(), sayInGame),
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
  const from = shownGame();
  play([commandsOf(from), isHeld ? `${command}.0` : command].filter(Boolean).join("_"), from);
}

/**
 * In the sandbox, the same actions are played again with the chosen bug.
 * @param {Event} event
 */
function takeBug({ target }) {
  if (!(target instanceof HTMLSelectElement)) return;
  const chosen = new Address(target.value);
  const isSameCluster = game.end === 0 && game.setting.scope.startsWith(chosen.setting.scope);
  if (isSameCluster) chosen.query.set("scope", game.setting.scope);
  play(isSameCluster ? commandsOf(game) : "", chosen);
}
