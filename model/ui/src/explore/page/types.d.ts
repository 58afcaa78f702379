// For the type check of the scripts: what they exchange with Rust, and what they use of Stateright's `app.js`.

/** Where the model runs. */
interface Host {
  served(): Promise<Served>;
  /** Gives each line of the answer to `take`. Only a search has a `signal`, which stops it. */
  converse(request: string, take: (line: string) => void, signal?: AbortSignal): Promise<void>;
  /** Asks Stateright's server. */
  fetch(route: string, options?: RequestInit): Promise<Response>;
}

interface Served {
  /** What the command line has asked for, or nothing. */
  address: string;
  /** "Run to completion" ends after so many states. */
  statesMax: number;
  /** Whether `converse` works. For a finding of `test --promises` it does not. */
  answers: boolean;
}

interface Figures {
  /** Repetitions included. */
  states: number;
  unique: number;
  depth: number;
  /** The path to a recently visited state. */
  recent?: string;
  /** The search for harm counts only its random walks. */
  walks?: number;
}

/** A game, as `sandbox/board.rs` draws it. Both futures have only `markup`. */
interface Board {
  markup: string;
  frames?: Frame[];
  extent?: Extent;
  isPaused?: boolean;
}

interface Extent {
  turns: number;
  steps: number;
}

interface Frame {
  /** The markup for each element that has `data-part`. */
  parts: string[];
  /** The commands of the game that pauses at this frame. */
  commands: string;
  extent: Extent;
  /** How many steps of the address's path lead to this frame, if it may lie within that path. */
  pathSteps?: number;
}

/** What keeps a search without a counterexample from showing that the properties hold. */
interface Doubts {
  /** Why it has ended early, in words that follow "The search". */
  gap?: string | null;
  /** A part of the user's property that has never applied. */
  idle?: string | null;
}

interface Searched extends Figures, Doubts {
  end: "found" | "exhausted" | "cut off" | "stopped";
  address?: string;
  steps?: number;
  /** Begins the sentence about an exhausted search. */
  wanted?: "True" | "Violated";
}

interface StatusJson {
  done: boolean;
  model: string;
  state_count: number;
  unique_state_count: number;
  max_depth: number;
  recent_path: string | null;
  properties: [expectation: string, name: string, path: string | null][];
}

declare class Status {
  constructor(json: StatusJson);
  model: string;
  progress: string;
  properties: { expectation: string; name: string; summary: string; discoveryPath: string | null }[];
}

declare const Step: { _NEXT_STEPS: object };

declare const app: { selectedStep(): { svg?: string }; status(status?: Status): Status };
