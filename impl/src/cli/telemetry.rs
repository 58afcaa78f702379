//! Reports [spans](katakv_wire::span) to an OpenTelemetry collector, if one is named.

use crate::cli::exit::CliError;
use katakv_wire::span::begin_spans;
use opentelemetry::global;
use opentelemetry_http::hyper::HyperClient;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{SpanExporter, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::SdkTracerProvider;
use std::env;
use std::error::Error;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

/// The environment variables that name the collector. The first one that is set wins. OpenTelemetry specifies
/// these variables, and others that also apply here.
const ENDPOINT_VARIABLES: [&str; 2] = [
    "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT",
    "OTEL_EXPORTER_OTLP_ENDPOINT",
];
const PROTOCOL_VARIABLES: [&str; 2] = [
    "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL",
    "OTEL_EXPORTER_OTLP_PROTOCOL",
];

const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct SpanReporter(SdkTracerProvider);

impl SpanReporter {
    /// Starts reporting spans, or returns `None` if no collector is named. Call it in the runtime that will
    /// do the work.
    pub(super) fn start() -> Result<Option<SpanReporter>, CliError> {
        let is =
            |name, value: &str| env_variable(name).is_some_and(|found| found.eq_ignore_ascii_case(value));
        let is_off = is("OTEL_SDK_DISABLED", "true") || is("OTEL_TRACES_EXPORTER", "none");
        let named = ENDPOINT_VARIABLES
            .into_iter()
            .find_map(|name| Some((name, env_variable(name)?)));
        let Some((name, endpoint)) = named.filter(|_| !is_off) else {
            return Ok(None);
        };
        let protocol = PROTOCOL_VARIABLES.into_iter().find_map(env_variable);
        if !endpoint.starts_with("http://") || protocol.is_some_and(|protocol| protocol != "http/protobuf") {
            tracing::warn!(
                "no spans are reported to {name}: they go by http/protobuf, and without TLS. Name a collector that passes them \
                 on, such as http://localhost:4318"
            );
            return Ok(None);
        }
        let client = RuntimeClient {
            client: HyperClient::with_default_connector(TIMEOUT, None),
            runtime: Handle::current(),
            is_failing: AtomicBool::new(false),
        };
        let exporter = SpanExporter::builder()
            .with_http()
            .with_http_client(client)
            .build();
        let exporter = exporter.map_err(|error| CliError::usage(format!("{name}: {error}")))?;
        let mut resource = Resource::builder();
        if env::var_os("OTEL_SERVICE_NAME").is_none() {
            resource = resource.with_service_name("katakv");
        }
        let provider = SdkTracerProvider::builder()
            .with_resource(resource.build())
            .with_batch_exporter(exporter)
            .build();
        global::set_tracer_provider(provider.clone());
        begin_spans();
        Ok(Some(SpanReporter(provider)))
    }

    /// Sends the last spans.
    pub(super) async fn finish(self) {
        // Shut down on another thread, because `shutdown` waits for the exporter, which needs this thread.
        let ended = spawn_blocking(move || self.0.shutdown()).await;
        if let Ok(Err(error)) = ended {
            tracing::warn!(%error, "the last spans are not reported");
        }
    }
}

/// Reads an environment variable. An empty one counts as not set.
fn env_variable(name: &str) -> Option<String> {
    Some(env::var(name).ok()?.trim().to_owned()).filter(|value| !value.is_empty())
}

/// Sends the reports, which come from a thread without a runtime, in the runtime of this process.
#[derive(Debug)]
struct RuntimeClient {
    client: HyperClient,
    runtime: Handle,
    /// Whether the last request has failed, so that an unreachable collector is logged only once.
    is_failing: AtomicBool,
}

impl HttpClient for RuntimeClient {
    fn send_bytes<'a, 'b>(
        &'a self,
        request: Request<Bytes>,
    ) -> std::pin::Pin<Box<dyn Future<Output = Result<Response<Bytes>, HttpError>> + Send + 'b>>
    where
        'a: 'b,
        Self: 'b,
    {
        let client = self.client.clone();
        let uri = request.uri().clone();
        let sent = self
            .runtime
            .spawn(async move { client.send_bytes(request).await });
        Box::pin(async move {
            let response = sent.await?;
            let failure = match &response {
                Ok(response) => (!response.status().is_success()).then(|| response.status().to_string()),
                Err(error) => std::iter::successors(Some(&**error as &dyn Error), |error| (*error).source())
                    .last()
                    .map(ToString::to_string),
            };
            let host = uri.host().unwrap_or_default();
            let port = uri.port_u16().unwrap_or(80);
            let collector = format!("the collector at {host}:{port}{}", uri.path());
            match (
                self.is_failing.swap(failure.is_some(), Ordering::Relaxed),
                failure,
            ) {
                (false, Some(why)) => tracing::warn!("spans are lost: {collector} does not take them: {why}"),
                (true, None) => tracing::info!("{collector} takes spans again"),
                _ => {}
            }
            response
        })
    }
}
