//! Collects the status reports of all nodes, for `/status`, `/stopz` and `/metrics`.
//!
//! These routes need no credentials. To bound the load that they cause, only one poll of the nodes runs at a
//! time, and concurrent requests share its result.

use crate::ops::takeover::Reports;
use katakv_client::client::Cluster;
use katakv_wire::wire::{ClusterStatus, HealthReport};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The reports from one poll of all nodes.
pub(super) struct Survey {
    began: Instant,
    pub(super) status: ClusterStatus,
    health_reports: Vec<HealthReport>,
}

impl Survey {
    pub(super) fn reports(&self) -> Reports<'_> {
        Reports::new(&self.status, &self.health_reports)
    }
}

#[derive(Default)]
pub(super) struct LatestSurvey(Mutex<Option<Arc<Survey>>>);

impl LatestSurvey {
    /// Returns the cached survey if it began less than `age_max` before this call, or during the call.
    /// Otherwise polls the nodes again.
    pub(super) async fn get(&self, cluster: &Cluster, age_max: Duration) -> Arc<Survey> {
        let asked = Instant::now();
        let mut latest = self.0.lock().await;
        if let Some(survey) = latest.as_ref().filter(|survey| asked < survey.began + age_max) {
            return Arc::clone(survey);
        }
        let began = Instant::now();
        let (status, health_reports) =
            tokio::join!(biased; cluster.cluster_status(), cluster.health_reports());
        let survey = Survey {
            began,
            status,
            health_reports,
        };
        Arc::clone(latest.insert(Arc::new(survey)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_nodes_are_asked_again_only_if_the_latest_survey_is_too_old() {
        let nobody = std::net::SocketAddr::from(([127, 0, 0, 1], 1));
        let cluster = Cluster::new([nobody; 3], Default::default());
        let latest = LatestSurvey::default();
        let first = latest.get(&cluster, Duration::ZERO).await;
        let age = first.began.elapsed();
        for (age_max, is_shared) in [(age + Duration::from_millis(1), true), (age, false)] {
            assert_eq!(
                Arc::ptr_eq(&first, &latest.get(&cluster, age_max).await),
                is_shared
            );
        }
    }
}
