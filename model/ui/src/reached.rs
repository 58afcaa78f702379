//! What a search has reached, as text and as JSON.

use katakv_model_actors::{Scope, Start};
use katakv_model_search::reached::{Budget, Reached};
use serde_json::{Value, json};

/// The first state of `scope`, in two words.
pub(crate) fn start_label(scope: &Scope) -> &'static str {
    match scope.start {
        Start::Fresh => "empty disks",
        _ if scope.stage.is_some() || scope.moved > 0 => "move begun",
        Start::Leading | Start::Registered => "n0 leads",
    }
}

/// A line with the start, the leaders, the committed writes, and each budget that is not zero.
pub fn line(reached: &Reached) -> String {
    let mut text = format!(
        "Reached in {} (start: {}): successive leaders {}, committed writes {}",
        reached.scope.name,
        start_label(&reached.scope),
        reached.leaders,
        reached.committed_writes
    );
    for it in reached.budgets.iter().filter(|it| it.bound > 0) {
        text += &format!(", {} {} of {}", it.key, it.reached, it.bound);
        if it.at_start > 0 {
            text += &format!(" ({} at the start)", it.at_start);
        }
    }
    text + ".\n"
}

/// Renders the highest value that the search has reached for each bound. The key `at_start` has what the
/// first state had already spent.
pub fn json(reached: &Reached) -> Value {
    let each =
        |count: fn(&Budget) -> u8| Value::from_iter(reached.budgets.iter().map(|it| (it.key, count(it))));
    let mut all = each(|it| it.reached);
    all["start"] = json!(reached.scope.start);
    all["at_start"] = each(|it| it.at_start);
    all["leaders"] = reached.leaders.into();
    all["committed_writes"] = reached.committed_writes.into();
    all
}
