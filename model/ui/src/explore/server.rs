//! The server of the Explorer.
//!
//! Stateright's server takes no further routes. So it listens on a port of its own, and this server forwards
//! the routes `/.states`, `/.status` and `/.runtocompletion` to it.

use super::banner::Banner;
use super::http::{self, Request};
use super::{ExploreError, Explorer, Setting, listed};
use crate::diagram::Viewport;
use crate::trace_source;
use katakv_model_actors::Scope;
use katakv_model_search::explored::{Explored, Handle, Picture};
use katakv_model_search::own::Language;
use katakv_model_trace::{Claimed, Trace};
use serde_json::json;
use stateright::Model;
use std::collections::HashMap;
use std::fmt::Debug;
use std::hash::{BuildHasher, Hash, RandomState};
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{env, fs, thread};

/// The default of [`Server::states_max`].
pub const STATES_MAX: usize = 500_000;

/// [`PAGE_ADDITIONS`] are inserted before this part of Stateright's page.
const STATERIGHTS_SCRIPT: &str = "<script src=\"app.js\">";

const PAGE_ADDITIONS: &str = concat!(
    "<style>",
    include_str!("../diagram/picture.css"),
    include_str!("../diagram/figure/figure.css"),
    include_str!("page/page.css"),
    include_str!("page/guarantees.css"),
    include_str!("page/lanes.css"),
    include_str!("page/sandbox.css"),
    "</style>",
    include_str!("page/page.html"),
    "<script>",
    include_str!("page/server.js"),
    include_str!("page/address.js"),
    include_str!("page/view.js"),
    include_str!("page/search.js"),
    include_str!("page/sandbox.js"),
    include_str!("page/main.js"),
    "</script>",
);

/// What the server adds to Stateright's page.
pub enum Page {
    /// The stage, which shows the model's own pictures.
    Pictures,
    /// The stage, and the [`Explorer`] that answers questions. The handle is that of the model's search.
    Protocol(Explorer, Arc<Handle>),
}

/// The Explorer's server, which listens on the loopback interface until the process ends.
pub struct Server<F> {
    /// The port to listen on. With 0, any free port is used.
    pub port: u16,
    /// "Run to completion" ends after this many states.
    pub states_max: usize,
    /// Is called with the address to open, once the server listens.
    pub ready: F,
}

impl<F: FnOnce(&str)> Server<F> {
    /// Serves the model of the protocol, opened at the end of a trace or else on the start page.
    pub fn of_protocol(
        self,
        opened: Option<(&Claimed, Setting)>,
        language: &'static (dyn Language + Sync),
    ) -> Result<(), ExploreError> {
        let saved = |file: &str| fs::read_to_string(trace_source::specs_dir().join(file)).ok();
        let is_start_page = opened.is_none();
        let base = Trace::new(Scope::BASE.name, None, Vec::new()).into();
        let (claimed, setting) = opened.unwrap_or((&base, Setting::default()));
        let impossible = |_: String| ExploreError::Replay;
        let (world, path) = setting.open(claimed, language).map_err(impossible)?;
        let address = if is_start_page {
            String::new()
        } else {
            world.setting.address(&path)
        };
        let names = listed::properties_to_list(&world.plain, world.walk(&path).map_err(impossible)?.end());
        let banner = Banner::new(&world, &path).map_err(impossible)?;
        let picture: Picture = Box::new(move |steps, next| banner.page(steps, next, Viewport::WIDTH));
        let cluster = world.cluster(&world.own).map_err(impossible)?;
        let model = Explored::new(cluster, &names, world.own, self.states_max, picture);
        let page = Page::Protocol(Explorer { language, saved }, model.handle());
        self.serve_as_proxy(move |hidden| model.serve(hidden), &address, page)
    }

    /// Serves any model, opened at `address`, which begins with `#`.
    pub fn serve<M>(self, model: M, address: &str, page: Page) -> Result<(), ExploreError>
    where
        M: Model + Send + Sync + 'static,
        M::Action: Debug + Send + Sync + Clone + PartialEq,
        M::State: Debug + Hash + Send + Sync + Clone + PartialEq,
    {
        let states_max = self.states_max;
        let behind = move |hidden| drop(model.checker().target_state_count(states_max).serve(hidden));
        self.serve_as_proxy(behind, address, page)
    }

    /// Runs our server in front of Stateright's. `behind` starts Stateright's server at the address that it
    /// gets.
    fn serve_as_proxy(
        self,
        behind: impl FnOnce(SocketAddr) + Send + 'static,
        address: &str,
        page: Page,
    ) -> Result<(), ExploreError> {
        let ours = match page {
            Page::Pictures => None,
            Page::Protocol(explorer, handle) => Some((explorer, handle)),
        };
        let Server {
            port,
            states_max,
            ready,
        } = self;
        let no_port = |error| ExploreError::Port(port, error);
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(no_port)?;
        let free = TcpListener::bind(&stateright_addresses()[..]).and_then(|listener| listener.local_addr());
        let stateright = free.map_err(no_port)?;
        let behind = thread::spawn(move || behind(stateright));
        while let Err(error) = TcpStream::connect(stateright) {
            if behind.is_finished() {
                return Err(no_port(error));
            }
            thread::sleep(Duration::from_millis(5));
        }
        let files = Arc::new(page_files(stateright).map_err(no_port)?);
        ready(&format!(
            "http://{}/{address}",
            server.local_addr().map_err(no_port)?
        ));
        let served = json!({"address": address, "statesMax": states_max, "answers": ours.is_some()});
        for stream in server.incoming().flatten() {
            let served = served.to_string();
            let ours = ours.clone();
            let files = Arc::clone(&files);
            // Errors are ignored: a request fails if its page is gone, so there is nobody to tell.
            thread::spawn(move || match (http::read(&stream), ours) {
                (Err(refusal), _) => http::refuse(&stream, refusal),
                (Ok(request), _) if request.url == "/.served" => http::respond(&stream, "200 OK", &served),
                (Ok(request), Some((explorer, _))) if request.url == "/.ask" => {
                    answer(&stream, &request, explorer)
                }
                (Ok(request), Some((_, handle))) if request.url == "/.stop" && request.is_json => {
                    handle.is_stopped.store(true, Ordering::Relaxed);
                    http::respond(&stream, "200 OK", "")
                }
                (Ok(request), Some((_, handle))) if request.url == "/.doubts" => {
                    let doubts = json!({"gap": handle.gap.get(), "idle": handle.own.never_applied()});
                    http::respond(&stream, "200 OK", &doubts.to_string())
                }
                (Ok(request), _) => match files.get(&*request.url).filter(|_| request.method == "GET") {
                    Some(file) => http::respond(&stream, "200 OK", file),
                    None => {
                        let (status, body) = query_stateright(stateright, &request.method, &request.url)?;
                        http::respond(&stream, &status, &body)
                    }
                },
            });
        }
        Ok(())
    }
}

/// The addresses that Stateright's server tries to listen on. That server checks neither `Host` nor `Origin`,
/// so the first is a random loopback address, which a web page cannot guess. macOS has only the second one.
fn stateright_addresses() -> [SocketAddr; 2] {
    let [first, second, third, ..] = RandomState::new().hash_one(()).to_le_bytes();
    let random = Ipv4Addr::new(127, first.clamp(1, 254), second, third);
    [random, Ipv4Addr::LOCALHOST].map(|address| (address, 0).into())
}

/// Answers a request of the page, and sends each line as soon as it is ready. A page stops a search by
/// closing the connection.
fn answer(mut stream: &TcpStream, request: &Request, explorer: Explorer) -> io::Result<()> {
    // A browser does not let the pages of other sites send this type.
    if !request.is_json {
        return http::respond(stream, "415 Unsupported Media Type", "send application/json");
    }
    let mut send = |text: &str| stream.write_all(text.as_bytes()).and_then(|()| stream.flush());
    send(
        "HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\n\
         Transfer-Encoding: chunked\r\nConnection: close\r\n\r\n",
    )?;
    explorer.answer(&request.body, &mut |line| {
        send(&format!("{:x}\r\n{line}\n\r\n", line.len() + 1)).is_ok()
    });
    send("0\r\n\r\n")
}

/// Sends a request to Stateright's server. Returns the status and the body of the response.
fn query_stateright(stateright: SocketAddr, method: &str, url: &str) -> io::Result<(String, String)> {
    let mut stream = TcpStream::connect(stateright)?;
    stream.write_all(format!("{method} {url} HTTP/1.0\r\n\r\n").as_bytes())?;
    let response = io::read_to_string(stream)?;
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    let status = head.lines().next().and_then(|line| Some(line.split_once(' ')?.1));
    Ok((status.unwrap_or("502 Bad Gateway").to_owned(), body.to_owned()))
}

/// The files of Stateright's page by their routes, with our additions.
///
/// Stateright prefers the files in `./ui` to its own. If that folder exists, the process leaves its working folder
/// for these four requests.
fn page_files(stateright: SocketAddr) -> io::Result<HashMap<&'static str, String>> {
    let home = env::current_dir().ok().filter(|home| home.join("ui").exists());
    let mut parents = home.iter().flat_map(|home| home.ancestors());
    parents
        .find(|it| !it.join("ui").exists())
        .map(env::set_current_dir)
        .transpose()?;
    let routes = ["/", "/app.css", "/app.js", "/knockout-3.5.0.js"];
    let files = routes.map(|route| Ok((route, query_stateright(stateright, "GET", route)?.1)));
    home.map(env::set_current_dir).transpose()?;
    let mut files: HashMap<_, _> = io::Result::from_iter(files)?;
    files.entry("/").and_modify(|page| {
        let scripts = [PAGE_ADDITIONS, STATERIGHTS_SCRIPT].concat();
        *page = page
            .replacen("lang=\"en_US\"", "lang=\"en\"", 1)
            .replacen(STATERIGHTS_SCRIPT, &scripts, 1);
    });
    Ok(files)
}
