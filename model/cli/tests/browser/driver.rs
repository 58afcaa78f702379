//! A headless browser on loopback, for tests that are not asynchronous.

use fantoccini::actions::{InputSource, KeyAction, KeyActions};
use fantoccini::error::CmdError;
use fantoccini::wd::WebDriverCompatibleCommand;
use fantoccini::{Client, ClientBuilder, Locator};
use hyper_util::client::legacy::connect::HttpConnector;
use serde_json::{Value, json};
use std::io::{self, BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// After how long a command counts as hung.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Keys, by their letters in WebDriver.
pub const ARROW_DOWN: char = '\u{e015}';
pub const ARROW_LEFT: char = '\u{e012}';
pub const END: char = '\u{e010}';
pub const HOME: char = '\u{e011}';

/// A browser session. Dropping it ends the browser.
pub struct Browser {
    runtime: Option<Runtime>,
    client: Client,
    _driver: Driver,
    _profile: tempfile::TempDir,
}

struct Driver(Child);

impl Driver {
    /// Starts the driver, and returns it with its port.
    ///
    /// It lets the system choose a port at `::1`, and exits if somebody has the same one at 127.0.0.1, be it a
    /// connection that was closed a moment ago. Then it is started again.
    fn start(command: &mut Command) -> io::Result<(Driver, u16)> {
        let command = command.stdout(Stdio::piped()).stderr(Stdio::null());
        for _ in 0..100 {
            let mut driver = Driver(command.spawn()?);
            let mut said = String::new();
            for line in BufReader::new(driver.0.stdout.take().expect("it is piped")).lines() {
                let line = line.expect("the driver speaks");
                if let Some((_, port)) = line.split_once("successfully on port ") {
                    return Ok((driver, port.trim_end_matches('.').parse().expect("it is a port")));
                }
                said += &line;
            }
            assert!(
                said.contains("port not available"),
                "the driver has exited: {said}"
            );
        }
        panic!("the driver finds no free port");
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Browser {
    /// Starts a browser. Returns `None` if none is installed; with `KATAKV_BROWSER` set, that is a failure.
    pub fn start() -> Option<Browser> {
        let (driver, port) = match Driver::start(Command::new("chromedriver").arg("--port=0")) {
            Ok(started) => started,
            Err(error) => {
                let missing = format!("no chromedriver ({error}): apt-get install chromium chromium-driver");
                assert!(std::env::var_os("KATAKV_BROWSER").is_none(), "{missing}");
                // Printed directly: the captured output of a passing test is not shown.
                let _ = writeln!(std::io::stderr(), "NOT CHECKED in a browser: {missing}");
                return None;
            }
        };
        let profile = tempfile::tempdir().expect("there is room for a profile");
        let directory = format!("--user-data-dir={}", profile.path().display());
        let arguments = [
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--disable-ipc-flooding-protection",
            "--hide-scrollbars",
            &directory,
        ];
        let options = ("goog:chromeOptions".to_owned(), json!({ "args": arguments }));
        let address = format!("http://127.0.0.1:{port}");
        let mut builder = ClientBuilder::new(HttpConnector::new());
        builder.capabilities([options].into_iter().collect());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime starts");
        let client = runtime.block_on(builder.connect(&address));
        Some(Browser {
            client: client.expect("the browser starts"),
            runtime: Some(runtime),
            _driver: driver,
            _profile: profile,
        })
    }

    pub fn open(&self, address: &str) {
        self.call(self.client.goto(address));
    }

    /// The value of a JavaScript expression.
    pub fn value(&self, expression: &str) -> Value {
        self.call(self.client.execute(&format!("return {expression};"), Vec::new()))
    }

    /// Waits until an expression is true.
    pub fn wait_for(&self, expression: &str) {
        let started = Instant::now();
        while self.value(expression) != json!(true) {
            assert!(started.elapsed() < TIMEOUT, "never true: {expression}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Clicks where the first such element is, as a mouse does.
    pub fn click(&self, selector: &str) {
        self.call(async { self.client.find(Locator::Css(selector)).await?.click().await });
    }

    pub fn type_into(&self, selector: &str, text: &str) {
        let field = self.call(self.client.find(Locator::Css(selector)));
        self.call(field.send_keys(text));
    }

    pub fn press(&self, key: char) {
        let strokes = KeyActions::new("keys".to_owned())
            .then(KeyAction::Down { value: key })
            .then(KeyAction::Up { value: key });
        self.call(self.client.perform_actions(strokes));
    }

    /// Sets the size of the window, and the colour scheme.
    pub fn look(&self, width: u32, height: u32, dark: bool) {
        let scheme = if dark { "dark" } else { "light" };
        self.cdp(
            "Emulation.setDeviceMetricsOverride",
            json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false}),
        );
        self.cdp(
            "Emulation.setEmulatedMedia",
            json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]}),
        );
    }

    /// Asks for no animations, until the next [`Browser::look`].
    pub fn reduce_motion(&self) {
        let features = json!([{"name": "prefers-reduced-motion", "value": "reduce"}]);
        self.cdp("Emulation.setEmulatedMedia", json!({ "features": features }));
    }

    /// Saves a screenshot in the tests' temporary folder.
    pub fn keep(&self, name: &str) {
        let bytes = self.call(self.client.screenshot());
        let path = format!("{}/{name}.png", env!("CARGO_TARGET_TMPDIR"));
        std::fs::write(path, bytes).expect("tests may write there");
    }

    fn cdp(&self, command: &str, params: Value) {
        self.call(
            self.client
                .issue_cmd(DevTools(json!({"cmd": command, "params": params}))),
        );
    }

    fn call<T>(&self, command: impl Future<Output = Result<T, CmdError>>) -> T {
        let runtime = self.runtime.as_ref().expect("only `drop` takes it");
        let answer = runtime.block_on(async { tokio::time::timeout(TIMEOUT, command).await });
        answer.expect("the driver answers").expect("the command works")
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let (client, runtime) = (self.client.clone(), self.runtime.take());
        let close = async move { tokio::time::timeout(TIMEOUT, client.close()).await };
        // This thread may belong to a runtime, and then must not wait for another.
        let _ = std::thread::spawn(move || runtime.map(|runtime| runtime.block_on(close))).join();
    }
}

/// A command of Chromium's own protocol.
#[derive(Debug)]
struct DevTools(Value);

impl WebDriverCompatibleCommand for DevTools {
    fn endpoint(&self, base: &url::Url, session: Option<&str>) -> Result<url::Url, url::ParseError> {
        base.join(&format!(
            "session/{}/goog/cdp/execute",
            session.unwrap_or_default()
        ))
    }

    fn method_and_body(&self, _: &url::Url) -> (http::Method, Option<String>) {
        (http::Method::POST, Some(self.0.to_string()))
    }
}

#[cfg(unix)]
#[test]
fn a_driver_whose_port_is_taken_is_started_again() {
    let dir = tempfile::tempdir().unwrap();
    let script =
        "mkdir first && echo 'IPv4 port not available. Exiting...' || echo 'successfully on port 7.'";
    let (_, port) = Driver::start(Command::new("sh").args(["-c", script]).current_dir(&dir)).unwrap();
    assert_eq!(port, 7);
}
