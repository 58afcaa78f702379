//! Handles a path that a search has found: explains it, writes it to a file, and opens it in the Explorer.
//! The file's extension selects the format.

use super::{FAILURE, USAGE, error, explore, interrupt};
use katakv_model::expression::Cel;
use katakv_model_actors::Scope;
use katakv_model_process::terminal::note;
use katakv_model_search::own::{Language, Outcome, Own};
use katakv_model_trace::file::read_visiting;
use katakv_model_trace::{Claimed, ReplayError};
use katakv_model_ui::diagram;
use katakv_model_ui::diagram::TraceSteps;
use katakv_model_ui::explain::{Explained, Explainer};
use std::process::ExitCode;

const SAVED_BYTES_MAX: u64 = 16 << 20;

/// Whether to read a file again for what `replay` has saved beside the trace. A pipe cannot be read twice, and
/// `replay` saves no large file.
pub(super) fn is_rereadable(name: &str) -> bool {
    std::fs::metadata(name).is_ok_and(|it| it.is_file() && it.len() < SAVED_BYTES_MAX)
}

/// Prints a note if the file `name` describes a run on whole servers, because the model can show only the
/// beginning of that run.
pub(super) fn warn_if_server_run(name: &str) {
    let mut setup = None;
    if is_rereadable(name) {
        let _ = read_visiting(name.as_ref(), &mut |json| {
            setup = setup.take().or(json.get("servers").cloned());
            Ok(())
        });
    }
    if let Some(setup) = setup {
        let rest = match setup["outage"].as_str() {
            Some(outage) => format!("the outage {outage:?}"),
            None => "a run under load".to_owned(),
        };
        note(format_args!(
            "Only the model's steps are shown. On whole servers, {rest} follows them. \
             `katakv-conformance replay --traces {name}` runs that, and draws a failure in divergence.html."
        ));
    }
}

/// A path, with all that is needed to show it.
pub(super) struct Path {
    pub(super) explainer: Explainer,
    pub(super) explained: Explained,
}

impl Path {
    fn drawn(&self) -> TraceSteps {
        // Draw with a temporary `Cluster`. Drawing fills its caches, which each of a thousand paths would
        // otherwise keep alive.
        let cluster = self.explainer.cluster().fresh();
        TraceSteps::drawn(&cluster, &self.explained, true)
    }
}

#[derive(clap::Args)]
pub(super) struct Show {
    /// Show the value of this expression at every step of a path. May be repeated. `find --help` has the variables.
    #[arg(long, value_name = "EXPRESSION")]
    show: Vec<String>,
}

impl Show {
    /// Checks the expressions of `--show`, so that a mistake is reported before the search and not after it.
    pub(super) fn check(&self, scopes: &[Scope]) -> Result<(), ExitCode> {
        let mut values = self.show.iter().map(|text| Cel(scopes).value(text));
        values.try_for_each(|value| value.map(drop).map_err(|problem| error(USAGE, problem)))
    }

    /// Evaluates the claim of a path, and says why it is violated.
    pub(super) fn explain(&self, mut claimed: Claimed) -> Result<Path, ExitCode> {
        let shown = &mut claimed.claim.shown;
        shown.retain(|text| !self.show.contains(text));
        shown.extend(self.show.iter().cloned());
        let explainer = Explainer::new(claimed, &Cel(&[])).map_err(|problem| error(USAGE, problem))?;
        let explained = explainer.explain().map_err(|problem| error(USAGE, problem))?;
        Ok(Path { explainer, explained })
    }

    /// Explains the path of each outcome that has one. Returns these paths, counterexamples first.
    pub(super) fn explain_all(&self, outcomes: &mut [Outcome]) -> Result<Vec<Path>, ExitCode> {
        let mut paths = Vec::new();
        for outcome in outcomes {
            if let Some(claimed) = outcome.path.take() {
                let path = self.explain(claimed)?;
                outcome.path = Some(path.explained.claimed.clone());
                outcome.path_text = path.explained.text();
                paths.push(path);
            }
        }
        paths.sort_by_key(|path| path.explained.failure().is_none());
        Ok(paths)
    }
}

/// The flags of every search that can end with a path.
#[derive(clap::Args)]
pub(super) struct Then {
    #[command(flatten)]
    pub(super) show: Show,
    /// Also write the path: .trace, .json, .itf.json, or a picture as .svg or .html. Of several
    /// counterexamples, the first.
    #[arg(long, short, value_name = "FILE", value_parser = Output::parse)]
    output: Option<Output>,
    /// Then open Stateright's Explorer at the end of that path.
    #[arg(long, conflicts_with = "json")]
    explore: bool,
    /// The port of the Explorer.
    #[arg(long, default_value_t = explore::PORT, requires = "explore")]
    port: u16,
}

impl Then {
    /// Sets the handler for Ctrl-C. With `--explore` it ends the process, and otherwise it only stops the
    /// search.
    pub(super) fn handle_interrupts(&self) {
        if self.explore {
            interrupt::exit_with_message("it is stopped");
        } else {
            interrupt::stop_search_early();
        }
    }

    /// Writes all `paths` if `--output` is given. With `--explore`, then serves the first one until the
    /// process ends.
    pub(super) fn output_all_paths(&self, paths: Vec<Path>, own: &Own) -> Result<(), ExitCode> {
        let Some(first) = paths.first() else {
            if self.explore || self.output.is_some() {
                note("there is no path to write or to explore");
            }
            return Ok(());
        };
        self.output
            .iter()
            .try_for_each(|output| output.write_all(&paths))?;
        // Constraints do not apply after the end of the faults, nor to the steps of `--from`. The Explorer
        // begins in the first state of the scope.
        let is_constrained = first.explained.claimed.claim.run.is_none() && own.from.is_empty();
        let own = if is_constrained {
            own.clone()
        } else {
            Own::default()
        };
        let Some(path) = paths.into_iter().next().filter(|_| self.explore) else {
            return Ok(());
        };
        explore::serve(
            path,
            &own,
            "It shows the end of this path.",
            katakv_model_ui::explore::Setting::new(&own),
            self.port,
            katakv_model_ui::explore::server::STATES_MAX,
        )
    }

    /// Like [`Then::output_all_paths`], but only for the first of `paths`. `own` has the constraints of the
    /// search.
    pub(super) fn output_first_path(
        &self,
        paths: impl IntoIterator<Item = Path>,
        own: &Own,
    ) -> Result<(), ExitCode> {
        self.output_all_paths(paths.into_iter().take(1).collect(), own)
    }
}

type Renderer = fn(&Path) -> Result<String, ReplayError>;

const OUTPUT_FORMATS: [(&str, Renderer); 5] = [
    (".svg", |path| Ok(diagram::picture(&path.drawn()))),
    (".html", |path| Ok(diagram::page(&path.drawn()))),
    (".trace", |path| Ok(path.explained.text())),
    (".itf.json", |path| {
        Ok(format!("{:#}\n", path.explained.claimed.to_itf()?))
    }),
    (".json", |path| {
        Ok(format!("{}\n", serde_json::json!(path.explained.claimed)))
    }),
];

#[derive(Clone)]
pub(super) struct Output {
    pub(super) name: String,
    ending: &'static str,
    form: Renderer,
}

impl Output {
    pub(super) fn parse(name: &str) -> Result<Output, &'static str> {
        let form = OUTPUT_FORMATS
            .into_iter()
            .find(|(ending, _)| name.ends_with(ending));
        let (ending, form) = form.ok_or("the name must end in .svg, .html, .trace, .json or .itf.json")?;
        let name = name.to_owned();
        Ok(Output { name, ending, form })
    }

    pub(super) fn write(&self, path: &Path) -> Result<(), ExitCode> {
        self.write_all(std::slice::from_ref(path))
    }

    /// Writes `paths`. A `.trace` or `.json` file holds all of them. In the other formats, the second path
    /// goes to `NAME-2.svg`, and so on.
    fn write_all(&self, paths: &[Path]) -> Result<(), ExitCode> {
        let text = |path| (self.form)(path).map_err(|problem| error(FAILURE, problem));
        let (paths_per_file, separator) = match self.ending {
            ".trace" => (usize::MAX, "\n"),
            ".json" => (usize::MAX, ""),
            _ => (1, ""),
        };
        let stem = &self.name[..self.name.len() - self.ending.len()];
        for (number, paths) in (1..).zip(paths.chunks(paths_per_file)) {
            let texts: Vec<_> = Result::from_iter(paths.iter().map(text))?;
            let name = match number {
                1 => self.name.clone(),
                _ => format!("{stem}-{number}{}", self.ending),
            };
            std::fs::write(&name, texts.join(separator))
                .map_err(|problem| error(FAILURE, format_args!("cannot write {name}: {problem}")))?;
        }
        Ok(())
    }
}
