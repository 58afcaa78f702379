//! The file that a trace is written to. Its name says in which form.

use super::{FAILURE, error};
use katakv_model::diagram::{self, TraceSteps};
use katakv_model::{ReplayError, Trace};
use std::process::ExitCode;

type Form = fn(&Trace) -> Result<String, ReplayError>;

const FORMS: [(&str, Form); 5] = [
    (".svg", |trace| Ok(diagram::picture(&TraceSteps::of(trace)?))),
    (".html", |trace| Ok(diagram::page(&TraceSteps::of(trace)?))),
    (".trace", Trace::with_violations),
    (".itf.json", |trace| Ok(format!("{:#}\n", trace.to_itf()?))),
    (".json", |trace| Ok(format!("{}\n", serde_json::json!(trace)))),
];

#[derive(Clone)]
pub(super) struct Output {
    pub(super) name: String,
    form: Form,
}

impl Output {
    pub(super) fn parse(name: &str) -> Result<Output, &'static str> {
        let form = FORMS.into_iter().find(|(ending, _)| name.ends_with(ending));
        let (_, form) = form.ok_or("the name must end in .svg, .html, .trace, .json or .itf.json")?;
        let name = name.to_owned();
        Ok(Output { name, form })
    }

    pub(super) fn write(&self, trace: &Trace) -> Result<(), ExitCode> {
        let (name, text) = (
            &self.name,
            (self.form)(trace).map_err(|problem| error(FAILURE, problem))?,
        );
        std::fs::write(name, text)
            .map_err(|problem| error(FAILURE, format_args!("cannot write {name}: {problem}")))
    }
}
