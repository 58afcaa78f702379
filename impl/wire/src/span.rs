//! Spans, for OpenTelemetry: how long a request takes in each process that it passes, and on each disk.
//!
//! ```text
//!   request            the client, until it has the reply
//!     router           from the request to the reply
//!       request        the same again: the router is a client, too
//!         node         the leader, until it replies
//!           log        its disk, until the record is synced
//!           log        a follower's disk, from the message on
//! ```
//! Requests and messages carry the id of the span that they belong to. A request or message without a span
//! costs nothing.

use opentelemetry::context::FutureExt;
use opentelemetry::global;
use opentelemetry::trace::{SpanContext, SpanId, TraceContextExt, TraceFlags, TraceId, TraceState, Tracer};
use opentelemetry::{Context, KeyValue};
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicBool, Ordering};

/// The maximum number of requests in a batch whose spans become parents of the span for the batch's log
/// record.
pub const PARENTS_MAX: usize = 8;

/// Whether this process begins spans for requests that have none.
static BEGINS_ROOT_SPANS: AtomicBool = AtomicBool::new(false);

/// Names a span to another process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParentSpan {
    trace: [u8; 16],
    span: [u8; 8],
}

/// An OpenTelemetry span, or an empty placeholder if the request is not traced. The span ends when it is
/// dropped.
#[derive(Debug, Default)]
pub struct Span(Option<Context>);

/// From now on, requests that have no span get one.
pub fn begin_spans() {
    BEGINS_ROOT_SPANS.store(true, Ordering::Relaxed);
}

impl Span {
    /// Begins a child of the current span, which may be the application's own. Without a current span, begins
    /// a new trace only after [`begin_spans`].
    pub fn here(name: &'static str) -> Span {
        let current = Context::map_current(|current| {
            let is_sampled = current.span().span_context().is_sampled();
            is_sampled.then(|| current.clone())
        });
        match current {
            Some(current) => Span::begin(name, &current),
            None if BEGINS_ROOT_SPANS.load(Ordering::Relaxed) => Span::begin(name, &Context::new()),
            None => Span::default(),
        }
    }

    /// Begins a child of another process's span. Returns an empty span if there is no `parent`.
    pub fn below(name: &'static str, parent: Option<ParentSpan>) -> Span {
        let Some(ParentSpan { trace, span }) = parent else {
            return Span::default();
        };
        let trace = TraceId::from_bytes(trace);
        let span = SpanId::from_bytes(span);
        let parent = SpanContext::new(trace, span, TraceFlags::SAMPLED, true, TraceState::default());
        Span::begin(name, &Context::new().with_remote_span_context(parent))
    }

    fn begin(name: &'static str, parent: &Context) -> Span {
        let span = global::tracer("katakv").start_with_context(name, parent);
        let context = parent.with_span(span);
        Span(context.span().span_context().is_sampled().then_some(context))
    }

    /// Adds an attribute.
    pub fn set_attribute(&self, key: &'static str, value: impl ToString) {
        if let Some(context) = &self.0 {
            context
                .span()
                .set_attribute(KeyValue::new(key, value.to_string()));
        }
    }

    /// Returns the ids that another process needs to begin a child of this span.
    pub fn as_parent(&self) -> Option<ParentSpan> {
        let context = self.0.as_ref()?.span().span_context().clone();
        Some(ParentSpan {
            trace: context.trace_id().to_bytes(),
            span: context.span_id().to_bytes(),
        })
    }

    /// Runs `task` with this span as the current one.
    pub async fn run<T>(self, task: impl Future<Output = T>) -> T {
        match self.0 {
            Some(context) => task.with_context(context).await,
            None => task.await,
        }
    }
}
