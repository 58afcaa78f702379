//! An outage under the scripted sessions, after a trace has healed. Each fault lasts until the sessions have worked around it.

use super::workload::Workload;
use super::{Servers, partition};
use crate::outage::{Injector, Load, Outage, Work};

impl Servers<'_> {
    pub(super) fn run_outage(&mut self, outage: &Outage, workload: &mut Workload) -> anyhow::Result<()> {
        self.during = format!("in the outage \"{outage}\"");
        let mut injector = Injector::new(&mut self.cluster, *outage, partition())?;
        for round in 0..outage.rounds() {
            if outage.work != Work::Idleness {
                workload.begin_random(&self.sessions, 2);
            }
            injector.inject(&mut self.cluster, round)?;
            workload.begin_risky_writes(&self.sessions, outage.load == Load::ManySessions);
            self.run_load(workload, 2)?;
            injector.let_fault_last(&mut self.cluster)?;
            // These operations meet the victim as it returns.
            self.cluster.end_faults(|_| true);
            self.run_load(workload, 1)?;
            injector.heal(&mut self.cluster)?;
        }
        workload.begin_random(&self.sessions, 2);
        injector.end(&mut self.cluster)?;
        self.run_load(workload, 0)
    }
}
