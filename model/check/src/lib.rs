//! The model checker of KataKV. A [`Scope`] bounds a world of three replicas, their disks, a network and clients. A
//! [`System`] is a scope with the rules of the protocol, and a search visits every [`State`]:
//!
//! ```
//! use katakv_core::Sound;
//! use katakv_model::{System, scopes, search::check};
//!
//! let tiny = scopes::find("tiny").unwrap();
//! let report = check::exhaust(System::new(tiny, &Sound), 1, |_| {});
//! assert!(report.passes());
//! ```
//!
//! The same system also runs as Stateright actors: [`actors`]. `check::exhaust(Actors::new(system), ..)`
//! searches them.
//!
//! This crate has the program, and the expressions of [`search::question`]. Everything else comes from the crates below it,
//! so that the conformance suite is built without them. What is named here is offered to programs; the rest of those crates
//! is not.

#[doc(inline)]
pub use katakv_model_lib::{
    Ack, Action, CLIENT, Client, Disk, Disks, DynRules, Envelope, Event, Expects, History, IdempotentWrites,
    Ledger, Loss, MEMBERS, Msg, NEWCOMER, Network, NetworkKind, Renaming, Replica, ReplicaStep, Router,
    Scope, ScopeSet, Script, Stage, Start, State, Stop, StoreAfterCrash, System, Transition, first_start_id,
};
#[doc(inline)]
pub use katakv_model_search::Walks;
#[doc(inline)]
pub use katakv_model_trace::{ReplayError, Trace};

/// Replicas, clients and the router as Stateright actors.
pub mod actors {
    #[doc(inline)]
    pub use katakv_model_lib::actors::{Actors, ActorsState, Incident, Process, ProcessState, ProcessStates};
}

/// Pictures of traces.
pub mod diagram {
    #[doc(inline)]
    pub use katakv_model_show::diagram::{
        Divergence, Point, RecordedStep, Svg, TraceSteps, effect_text, page, picture, wrap,
    };
}

/// Deliberately wrong protocols, each of which a property must catch.
pub mod mutants {
    #[doc(inline)]
    pub use katakv_model_mutants::{ALL, Killer, Mutant, find};

    /// What a mutant can break, and the edits that several of them make.
    pub mod protocol {
        #[doc(inline)]
        pub use katakv_model_lib::{MemNode, Protocol};
    }
}

/// Ctrl-C, memory figures, output to the terminal.
pub mod process {

    /// A flag that asks a search to stop with the results so far.
    pub mod interrupt {
        #[doc(inline)]
        pub use katakv_model_lib::process::interrupt::{request, requested};
    }

    /// The memory usage of the process.
    pub mod memory {
        #[doc(inline)]
        pub use katakv_model_lib::process::memory::free_mib;
    }

    /// Running code whose assertions may fail.
    pub mod panic_guard {
        #[doc(inline)]
        pub use katakv_model_lib::process::panic_guard::guard_panic;
    }

    /// Output to the terminal.
    pub mod terminal {
        #[doc(inline)]
        pub use katakv_model_lib::process::terminal::{ParallelProgress, Progress, note, say};
    }
}

/// The proof for every size, and the check that each step refines it.
pub mod proof {
    #[doc(inline)]
    pub use katakv_model_proof::{
        Counterexample, MOVES_TEXT, Obligations, Proof, ProofError, TEXT, WrongProtocol, cases, is_installed,
        prove, script, wrong_protocols,
    };

    /// Whether a step of a replica is some actions of the proved protocol, or none.
    pub mod refinement {
        #[doc(inline)]
        pub use katakv_model_proof::refinement::{Cause, NAME, View, actions, check};
    }
}

/// What must hold in every state, and what must happen somewhere.
pub mod properties {
    #[doc(inline)]
    pub use katakv_model_lib::properties::{ALL, Property};

    /// What applying a log amounts to, implemented a second time.
    pub mod oracle {
        #[doc(inline)]
        pub use katakv_model_lib::properties::oracle::Oracle;
    }

    /// What must happen somewhere, so that no property holds only because nothing happens.
    pub mod witnesses {
        #[doc(inline)]
        pub use katakv_model_lib::properties::witnesses::{Witness, all};
    }
}

/// The page of a run.
pub mod report {
    #[doc(inline)]
    pub use katakv_model_show::report::{Edges, PartResult, Report, Sample, SeededBug, SeededBugs};
}

/// The bounded worlds that are searched.
pub mod scopes {
    #[doc(inline)]
    pub use katakv_model_lib::scopes::{ScopeError, all, all_chosen, chosen, find, named, names, of, with};
}

/// Searches: exhaustive ones, shortest paths, random walks, recoverability, coverage, and a user's own question.
pub mod search {

    /// Checks scopes and reports the result.
    pub mod check {
        #[doc(inline)]
        pub use katakv_model_search::check::{
            Progress, ScopeReport, SearchOptions, Stage, SystemModel, Verdict, exhaust, run, run_system, walk,
        };
    }

    /// What has occurred in a search, and what never has.
    pub mod coverage {
        #[doc(inline)]
        pub use katakv_model_search::coverage::{Section, Seen};
        #[doc(inline)]
        pub use katakv_model_search::unseen::{Unseen, is_whole, render, unseen};

        /// Pairs of features.
        pub mod pairs {
            #[doc(inline)]
            pub use katakv_model_search::coverage::pairs::{Pair, missing_and_out_of_date};
        }
    }

    /// The shortest path to a state or step that the caller recognises, within the limits of a scope.
    pub mod find {
        #[doc(inline)]
        pub use katakv_model_search::find::{Answer, by_facts, witness};
    }

    /// The matrix of mutants and properties.
    pub mod matrix {
        #[doc(inline)]
        pub use katakv_model_search::matrix::Matrix;
    }

    /// Searches for mutants.
    pub mod mutant_search {
        #[doc(inline)]
        pub use katakv_model_search::mutant_search::{
            MutantResult, departure, run, run_all, system, trace_until,
        };
    }

    #[doc(hidden)]
    pub mod expression;
    pub mod question;

    /// Recoverability.
    pub mod recoverability {
        #[doc(inline)]
        pub use katakv_model_search::recoverability::{NAME, Recoverability, TIMERS_MAX, analyze};
    }

    /// Divides work among machines.
    pub mod shard {
        #[doc(inline)]
        pub use katakv_model_search::shard::Shard;
    }

    /// The shortest path to a state.
    pub mod shortest {
        #[doc(inline)]
        pub use katakv_model_search::shortest::{
            Search, UNIQUE_MAX, counterexample, ends_with_witness, paths_to_witnesses, search, search_beyond,
        };
    }

    /// The verdict on a property over several scopes.
    pub mod verdicts {
        #[doc(inline)]
        pub use katakv_model_search::verdicts::{PropertyVerdict, counted};
    }
}

/// Tables, JSON, golden traces, and Stateright's Explorer.
pub mod show {

    /// Stateright's Explorer on a scope, opened at the end of a trace.
    #[cfg(not(target_family = "wasm"))]
    pub mod explore {
        #[doc(inline)]
        pub use katakv_model_show::explore::ExploreError;
        use katakv_model_show::explore::{Setting, server::Server};

        /// Serves the Explorer on the loopback interface until the process ends, opened at the end of `trace`:
        /// on the Stateright actors, or on the faster model. Stateright's search ends after `states_max`
        /// states. `ready` gets the address to open.
        pub fn serve(
            trace: &crate::Trace,
            actors: bool,
            port: u16,
            states_max: usize,
            ready: impl FnOnce(&str),
        ) -> Result<(), ExploreError> {
            let setting = Setting::new(&katakv_model_search::own::NONE, actors);
            let server = Server {
                port,
                states_max,
                ready,
            };
            server.of_protocol(
                Some((&trace.clone().into(), setting)),
                &crate::search::expression::Cel(&[]),
            )
        }
    }

    /// The golden traces and pictures beside the specification.
    pub mod golden {
        #[doc(inline)]
        pub use katakv_model_show::golden::{
            DRAWN, Files, expected, files, of_mutant, of_witness, picture_of, present,
        };
    }

    /// The results of `check` as JSON.
    pub mod json {
        #[doc(inline)]
        pub use katakv_model_show::json::{check_report, verdict_text};
    }

    /// Results in JUnit's XML, which CI systems show as tests.
    pub mod junit {
        #[doc(inline)]
        pub use katakv_model_show::junit::{Case, of_check, write};
    }

    /// A check that shows how far it is, and each result as soon as there is one.
    pub mod live_check {
        #[doc(inline)]
        pub use katakv_model_show::live_check::check;
    }

    /// The error for a mistyped name.
    pub mod suggest {
        #[doc(inline)]
        pub use katakv_model_lib::process::suggest::unknown;
    }

    /// The tables that `katakv-model` and the conformance suite print.
    pub mod table {
        #[doc(inline)]
        pub use katakv_model_lib::process::text::grouped;
        #[doc(inline)]
        pub use katakv_model_show::table::{scope, scope_titles, scopes_summary, too_large, verdict};
    }

    /// The trace that a mutant's name, a scope or a file stands for.
    pub mod trace_source {
        #[doc(inline)]
        pub use katakv_model_show::trace_source::{
            SourceError, find, golden_counterexample, of_mutant, walk,
        };
    }
}

/// Paths through a scope, as JSON and as sentences.
pub mod trace {
    #[doc(inline)]
    pub use katakv_model_trace::{ReplayError, Trace};

    /// Files of traces, in both forms.
    pub mod file {
        #[doc(inline)]
        pub use katakv_model_trace::file::{ReadError, STEPS_MAX, Unreadable, files};
    }
}

/// What can happen next: see [`System::enabled`] and [`System::perform`].
pub mod transitions {}

/// What the model consists of. Its types are at the root of this crate.
pub mod world {

    /// A state as plain values.
    pub mod facts {
        #[doc(inline)]
        pub use katakv_model_trace::facts::{NAMES, of};
    }
}
