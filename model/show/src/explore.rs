//! Stateright's Explorer on a scope, opened at the end of a trace.

use crate::banner::Banner;
use crate::explored::{Explored, NAMED_MAX};
use katakv_model_lib::actors::Actors;
use katakv_model_lib::mutants::{self, Mutant};
use katakv_model_lib::properties::{self, witnesses};
use katakv_model_lib::{State, System};
use katakv_model_search::check::SystemModel;
use katakv_model_search::own::{self, Own};
use katakv_model_trace::Trace;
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

fn banner(system: &System, last: &State, mutant: Option<&Mutant>, own: &Own, states_max: usize) -> Banner {
    let scope = &system.scope;
    let (title, about) = match mutant {
        Some(mutant) => (
            format!("{}, a protocol that is wrong on purpose", mutant.name),
            format!(
                "The mistake: {}. (Source of the right way: {}.) It should be caught by: {}.",
                mutant.description,
                mutant.source,
                mutant.killed_by.name()
            ),
        ),
        None => (format!("The scope {}", scope.name), scope.description.to_owned()),
    };
    Banner {
        title,
        about,
        mutant: mutant.map(|mutant| mutant.name),
        properties: properties_of(system, last),
        own: own.clone(),
        states_max,
    }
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
    serve_with(trace, &own::NONE, actors, port, states_max, ready)
}

/// The same with a user's own properties and constraints.
pub fn serve_with(
    trace: &Trace,
    own: &Own,
    actors: bool,
    port: u16,
    states_max: usize,
    ready: impl FnOnce(&str),
) -> Result<(), ExploreError> {
    let cannot_listen = |error| ExploreError::Port(port, error);
    // Stateright panics if the port is in use, so this asks first.
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(cannot_listen)?;
    let address = listener.local_addr().map_err(cannot_listen)?;
    drop(listener);
    let system = own.watch(trace.system().map_err(|_| ExploreError::Replay)?, None);
    let mutant = trace.mutant.as_deref().and_then(mutants::find);
    let states = trace.replay(&system).map_err(|_| ExploreError::Replay)?;
    let banner = banner(&system, &states[trace.steps.len()], mutant, own, states_max);
    match actors {
        true => serve_model(Actors::new(system), banner, trace, address, ready),
        false => serve_model(system, banner, trace, address, ready),
    }
}

fn serve_model<M: SystemModel>(
    model: M,
    banner: Banner,
    trace: &Trace,
    address: SocketAddr,
    ready: impl FnOnce(&str),
) -> Result<(), ExploreError> {
    let states_max = banner.states_max;
    let model = Explored { model, banner };
    let initial = model.init_states().remove(0);
    let path = Path::from_actions(&model, initial, &trace.steps).ok_or(ExploreError::Replay)?;
    ready(&format!("http://{address}/#/steps/{}", path.encode(&model)));
    model.checker().target_state_count(states_max).serve(address);
    Ok(())
}
