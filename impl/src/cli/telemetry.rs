//! Reports [spans](katakv_client::span) to an OpenTelemetry collector, if one is named.

use crate::cli::exit::CliError;
use katakv_client::span::begin_spans;
use opentelemetry::global;
use opentelemetry_http::hyper::HyperClient;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{SpanExporter, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::SdkTracerProvider;
use std::env;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

/// Where the collector is. OpenTelemetry specifies this variable, and others that count here, too.
const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";

const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Reporting(SdkTracerProvider);

impl Reporting {
    /// `None` if no collector is named. Call it in the runtime that will do the work.
    pub(super) fn start() -> Result<Option<Reporting>, CliError> {
        if env::var_os(ENDPOINT).is_none_or(|endpoint| endpoint.is_empty()) {
            return Ok(None);
        }
        let client = RuntimeClient {
            client: HyperClient::with_default_connector(TIMEOUT, None),
            runtime: Handle::current(),
        };
        let exporter = SpanExporter::builder()
            .with_http()
            .with_http_client(client)
            .build();
        let exporter = exporter.map_err(|error| CliError::usage(format!("{ENDPOINT}: {error}")))?;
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
        Ok(Some(Reporting(provider)))
    }

    /// Sends the last spans.
    pub(super) async fn finish(self) {
        // It waits for the exporter, which needs this thread.
        let ended = spawn_blocking(move || self.0.shutdown()).await;
        if let Ok(Err(error)) = ended {
            tracing::warn!(%error, "the last spans are not reported");
        }
    }
}

/// Sends the reports, which come from a thread without a runtime, in the runtime of this process.
#[derive(Debug)]
struct RuntimeClient {
    client: HyperClient,
    runtime: Handle,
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
        let sent = self
            .runtime
            .spawn(async move { client.send_bytes(request).await });
        Box::pin(async move { sent.await? })
    }
}
