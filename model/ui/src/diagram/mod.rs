//! A trace as a picture (SVG), or as a page with the whole state beside the picture (HTML). Both are single
//! files that load nothing else.
//!
//! Time goes down, a row for each step. Each replica has a lane, with its disk beside it: next to the lane
//! stands what changed in memory, next to the disk which records were appended, synced or lost. An arrow is a
//! message, from the step that sent it to the step that delivered it. A coloured band is a leadership. Where
//! a property is violated, the row says why, in red. Faults and the mistakes of a mutant are amber.
//!
//! `recorded` prepares the steps of real nodes in the same way, `opaque` those of any program, and
//! `induction` a counterexample of the proof. `futures` puts two runs side by side. `stage` tells a path
//! one step at a time, for the Explorer, and `captions` has its words for messages.
//!
//! ```text
//! Trace -> trace_steps -> svg   the picture            -> html   the page
//!          |- changes           what a step changed       |- page.{html,js,css}
//!          |- figure            the nodes, with their logs
//!          '- sent_messages     what became of messages
//! ```

mod captions;
mod changes;
pub(crate) mod figure;
mod futures;
mod html;
mod induction;
mod opaque;
mod recorded;
mod sent_messages;
mod stage;
mod svg;
mod text;
mod trace_steps;

pub(crate) use futures::side_by_side;
pub use html::page;
pub use opaque::{Caption, OpaqueStep, of_opaque};
pub use recorded::{RecordedStep, effect_text};
pub(crate) use sent_messages::{delivery_text, label as message_label};
pub(crate) use stage::Stage;
pub use svg::{Point, Svg, picture};
pub(crate) use svg::{Viewport, compact, excerpt};
pub(crate) use text::escape;
pub use text::wrap;
pub use trace_steps::{Divergence, TraceSteps};
