//! Stateright's Explorer on a scope, opened at the end of a trace.

pub use crate::banner::View;
use crate::banner::{Banner, percent_encoded};
use crate::explored::{Explored, NAMED_MAX};
use katakv_model_lib::actors::Actors;
use katakv_model_lib::properties::{self, witnesses};
use katakv_model_lib::{State, System};
use katakv_model_mutants as mutants;
use katakv_model_search::check::SystemModel;
use katakv_model_search::explain::Explainer;
use katakv_model_search::own::{self, Own};
use katakv_model_trace::{Claimed, Question, Trace};
use stateright::{Model, Path};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

/// The properties that the end of the trace violates, and then those whose witnesses the scope shows.
fn properties_of(system: &System, last: &State) -> Vec<&'static str> {
    let mut names = properties::names(properties::violated(system, last));
    for witness in witnesses::all().filter(|witness| system.scope.shows.contains(&witness.name)) {
        if !names.contains(&witness.of) {
            names.push(witness.of);
        }
    }
    names.truncate(NAMED_MAX);
    names
}

/// `None` if the trace of `explainer` is not possible.
fn banner(explainer: Explainer, own: &Own, actors: bool, states_max: usize) -> Option<Banner> {
    let (opened, scope) = (explainer.explain().ok()?, explainer.system().scope);
    let Claimed { trace, claim } = &opened.claimed;
    let mut query = format!("scope={}", percent_encoded(scope.name));
    let (title, about, background) = match trace.mutant.as_deref().and_then(mutants::find) {
        Some(mutant) => {
            query += &format!("&mutant={}", mutant.name);
            let (source, killer) = (mutant.source, mutant.killed_by.name());
            let background = format!(
                "Source of the right way: {source}. The mutant should be caught by: {killer}. The scope is {}.",
                scope.name
            );
            (
                format!("{}, wrong on purpose", mutant.name),
                format!("{}.", mutant.description),
                background,
            )
        }
        None => {
            let question = claim.question.as_ref().map(Question::to_string);
            let root = scope.name.split(' ').next().unwrap_or_default();
            let background = format!("The scope is {}. {}", scope.name, scope.description);
            (
                format!("The sound protocol in {root}"),
                question.unwrap_or_else(|| scope.bounds()),
                background,
            )
        }
    };
    if actors {
        query += "&actors=true";
    }
    let is_claimed = |text: &str| claim.question == Some(Question::Always(text.to_owned()));
    let mut explainers = vec![explainer];
    for property in own.always.iter().filter(|property| !is_claimed(property.text())) {
        explainers.push(Explainer::against(trace, property).ok()?);
    }
    Some(Banner {
        title,
        about,
        background,
        query,
        explainers,
        opened,
        own: own.clone(),
        states_max,
    })
}

/// Why the Explorer does not start.
#[derive(Debug, thiserror::Error)]
pub enum ExploreError {
    /// The port cannot be used.
    #[error("cannot listen on 127.0.0.1:{0}: {1}; choose another port with --port")]
    Port(u16, std::io::Error),
    /// It may come from another version of the model.
    #[error("the trace is not possible in this version of the model")]
    Replay,
}

/// Serves the Explorer on the loopback interface until the process ends, opened at the end of `trace`: on the
/// Stateright actors, or on the faster model. A search in it ends after `states_max` states. `ready` gets the
/// address to open.
pub fn serve(
    trace: &Trace,
    actors: bool,
    port: u16,
    states_max: usize,
    ready: impl FnOnce(&str),
) -> Result<(), ExploreError> {
    let explainer = Explainer::of(trace).map_err(|_| ExploreError::Replay)?;
    serve_with(explainer, &own::NONE, actors, port, states_max, ready)
}

/// The same with the claim of the trace, and with a user's own properties and constraints.
pub fn serve_with(
    explainer: Explainer,
    own: &Own,
    actors: bool,
    port: u16,
    states_max: usize,
    ready: impl FnOnce(&str),
) -> Result<(), ExploreError> {
    let address = free_address(port)?;
    let banner = banner(explainer, own, actors, states_max).ok_or(ExploreError::Replay)?;
    let system = banner.opened.claimed.trace.system();
    let system = own.watch(system.map_err(|_| ExploreError::Replay)?, None);
    match actors {
        true => serve_model(Actors::new(system), banner, address, ready),
        false => serve_model(system, banner, address, ready),
    }
}

/// Stateright panics if its port is in use, so this asks first. Port 0 is any free one.
pub fn free_address(port: u16) -> Result<SocketAddr, ExploreError> {
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).and_then(|listener| listener.local_addr());
    address.map_err(|error| ExploreError::Port(port, error))
}

fn serve_model<M: SystemModel>(
    model: M,
    banner: Banner,
    address: SocketAddr,
    ready: impl FnOnce(&str),
) -> Result<(), ExploreError> {
    let steps = &banner.opened.claimed.trace.steps;
    let named = properties_of(banner.explainers[0].system(), &banner.opened.states[steps.len()]);
    let mut model = Explored {
        model,
        named,
        banner: None,
    };
    let initial = model.init_states().remove(0);
    let path = Path::from_actions(&model, initial, steps).ok_or(ExploreError::Replay)?;
    ready(&format!(
        "http://{address}/#/steps/{}?{}",
        path.encode(&model),
        banner.query
    ));
    let states_max = banner.states_max;
    model.banner = Some(banner);
    model.checker().target_state_count(states_max).serve(address);
    Ok(())
}
