//! What can happen to a data directory, and the states that each step can end in.

use super::node::{self, ADDED, BOOTSTRAP_MEMBER, Cluster, Node, Replica, Replicas};
use katakv_core::{NodeId, Partition};
use katakv_machines::branching::{BirthTimes, Files, Subtree};
use katakv_machines::{DATA, Machine, Network};
use katakv_node::driver::{Driver, InitOptions, data_dir};
use katakv_server::ops::backup;
use katakv_simulation::saved::Saved;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const SET_ASIDE: &str = "/data.lost-1";

#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    Init,
    Rebuild,
    Restore,
    /// The node starts, and acknowledges entries.
    Serve,
    LoseDisk,
    LoseFile(PathBuf),
    EmptyFile(PathBuf),
    /// The directory is replaced by the one that a rebuild has set aside.
    MoveBack,
    /// The directory is replaced by a copy from before its last start.
    CopyBack,
    /// The copy from before the last start is written over the directory.
    CopyOver,
}

/// How a command ends.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum End {
    Done,
    /// After so many operations of the disk, with all that it has written.
    Killed(usize),
    /// After so many operations of the disk, without what the command has not synced.
    PowerFails(usize),
}

/// An earlier directory, with its digest.
type Earlier = Option<(u64, Arc<Subtree>)>;

#[derive(Clone)]
pub struct State {
    id: NodeId,
    files: Files,
    pub cluster: Cluster,
    /// Whether a command has made the directory to its end, and nothing has harmed it since.
    pub is_whole: bool,
    /// Whether the last step was an `init` or a `restore` that has crashed.
    pub is_half_made: bool,
    /// The data that must survive: the replicas as they were when the latest directory was created, or when
    /// its node last acknowledged an entry.
    pub acknowledged: Arc<Replicas>,
    copy: Earlier,
    set_aside: Earlier,
}

impl State {
    fn new(birth_times: BirthTimes) -> State {
        State {
            id: BOOTSTRAP_MEMBER,
            files: Files::new(birth_times),
            cluster: Cluster::default(),
            is_whole: false,
            is_half_made: false,
            acknowledged: Arc::default(),
            copy: None,
            set_aside: None,
        }
    }

    /// A digest of what decides how a node starts now.
    pub fn digest_of_present(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self.files.digest(DATA.as_ref()), &self.cluster, self.is_whole).hash(&mut hasher);
        (self.is_half_made, &self.acknowledged).hash(&mut hasher);
        hasher.finish()
    }

    /// A digest of everything else that later steps depend on.
    pub fn digest_of_past(&self) -> (u64, [Option<u64>; 2]) {
        let earlier =
            [&self.copy, &self.set_aside].map(|earlier| earlier.as_ref().map(|(digest, _)| *digest));
        (self.files.time, earlier)
    }

    pub fn steps(&self) -> Vec<Step> {
        let mut steps = vec![Step::Init, Step::Rebuild, Step::Serve, Step::LoseDisk];
        steps.extend((self.id != ADDED).then_some(Step::Restore));
        // Without times of creation, only what is left of the present directory can show a copy, such as its stamp.
        // A copy in place of a missing or harmed directory is then excused, and so is the loss of the stamp:
        // what is left equals the earlier directory, so no node could notice.
        let has_times = self.files.birth_times != BirthTimes::Unknown;
        let may_be_copy = !self.is_whole && self.copy.is_some();
        for (file, is_empty) in self.files.files(DATA.as_ref()) {
            let is_stamp = file.to_string_lossy().starts_with("origin.stamp-");
            let shows_copy = is_stamp && may_be_copy && !has_times;
            if !shows_copy {
                steps.extend((!is_empty).then(|| Step::EmptyFile(file.clone())));
                steps.push(Step::LoseFile(file));
            }
        }
        steps.extend(self.set_aside.as_ref().map(|_| Step::MoveBack));
        if self.copy.is_some() {
            steps.extend(has_times.then_some(Step::CopyBack));
            steps.extend((has_times || self.is_whole).then_some(Step::CopyOver));
        }
        steps
    }

    fn earlier(&self, dir: &str) -> Earlier {
        Some((
            self.files.digest(dir.as_ref()),
            Arc::new(self.files.subtree(dir.as_ref())),
        ))
    }

    /// A step that is no command.
    fn harmed(&self, step: &Step) -> State {
        let (mut next, dir) = (self.clone(), Path::new(DATA));
        next.is_whole = false;
        next.is_half_made = false;
        if let Step::LoseDisk | Step::MoveBack | Step::CopyBack = step {
            next.files.lose(dir);
        }
        match step {
            Step::LoseFile(file) => next.files.lose(&dir.join(file)),
            Step::EmptyFile(file) => next.files.empty(&dir.join(file)),
            Step::MoveBack | Step::CopyBack | Step::CopyOver => {
                let is_moved = *step == Step::MoveBack;
                let earlier = if is_moved {
                    next.set_aside.take()
                } else {
                    self.copy.clone()
                };
                next.files.time += 1;
                next.files.put(dir, &earlier.expect("there is one").1, is_moved);
            }
            _ => {}
        }
        next
    }
}

/// Runs the commands.
pub struct Operator {
    machine: Machine,
    saved: Saved,
    _network: Network,
}

impl Operator {
    pub fn new() -> Operator {
        let saved = Saved::new().unwrap();
        let (network, mut machines) = Network::new([0], Network::SHORT_TIMEOUT);
        Operator {
            machine: machines.remove(0),
            saved,
            _network: network,
        }
    }

    /// Runs `work` as a process. Its random numbers depend only on its `kind`, and on how often the node has started, so that
    /// equal commands leave equal states.
    fn run<T>(&self, files: &mut Files, kind: u64, work: impl FnOnce() -> T) -> (T, Vec<Files>) {
        self.machine.reseed(10 * files.time + kind);
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let _tasks = runtime.enter();
        self.machine.run(|| files.run(work))
    }

    /// The initial state, in which node `id` has an empty disk. If `id` is the added node, the other nodes
    /// have already bootstrapped the cluster.
    pub fn first_state(&self, id: NodeId, birth_times: BirthTimes) -> State {
        let mut state = State::new(birth_times);
        if id == ADDED {
            let made = self.make(&state, &Step::Init).pop().unwrap();
            state.cluster.origin = self.serve(&made).pop().unwrap().cluster.origin;
        }
        State { id, ..state }
    }

    /// Whether `init` and `restore` would accept the directory.
    pub fn is_unused(&self, state: &State) -> bool {
        self.run(&mut state.files.clone(), 0, || {
            data_dir::is_unused(DATA.as_ref()).unwrap()
        })
        .0
    }

    /// Starts the node in a copy of `state`, and asks it something.
    pub fn try_start<T>(&self, state: &State, ask: impl FnOnce(&Node) -> T) -> Result<T, String> {
        let mut files = state.files.clone();
        files.time += 1;
        let time = files.time;
        let start = || Node::start(state.id, time, &state.cluster, drop).map(|node| ask(&node));
        self.run(&mut files, 0, start)
            .0
            .map_err(|error| error.to_string())
    }

    /// The states in which `step` can end. Without `may_crash`, only that in which it is done.
    pub fn take(&self, state: &State, step: &Step, may_crash: bool) -> Vec<(End, State)> {
        let mut moments = match step {
            Step::Init | Step::Rebuild | Step::Restore => self.make(state, step),
            Step::Serve => self.serve(state),
            _ => return vec![(End::Done, state.harmed(step))],
        };
        let mut ends = Vec::from_iter(moments.last().map(|done| (End::Done, done.clone())));
        moments.retain(|_| may_crash);
        for (operations, killed) in moments.into_iter().enumerate() {
            let without_power = State {
                files: killed.files.after_power_failure(),
                ..killed.clone()
            };
            ends.extend([
                (End::Killed(operations), killed),
                (End::PowerFails(operations), without_power),
            ]);
        }
        // Only a whole directory is ever moved back, so what else a rebuild has moved away matters no more.
        ends.iter_mut()
            .for_each(|(_, end)| end.files.lose(SET_ASIDE.as_ref()));
        ends
    }

    /// The state before each operation of a command that makes a directory, and at its end. None if the command refuses.
    fn make(&self, state: &State, step: &Step) -> Vec<State> {
        let mut done = state.clone();
        let dir = Path::new(DATA);
        let (config, layout) = node::config(state.id);
        let rebuild_id = state.files.time;
        let (is_made, history) = match step {
            Step::Init => self.run(&mut done.files, 1, || {
                let options = InitOptions {
                    layout,
                    ..InitOptions::default()
                };
                Driver::init_with(dir, config, options).is_ok()
            }),
            Step::Restore => self.run(&mut done.files, 2, || {
                backup::restore(&self.saved.path(), dir, config).is_ok()
            }),
            _ => self.run(&mut done.files, 3, || {
                Driver::rebuild_with(dir, config, rebuild_id, layout).is_ok()
            }),
        };
        if !is_made {
            assert!(
                *step != Step::Rebuild && history.is_empty(),
                "{step:?} fails on a healthy disk"
            );
            return Vec::new();
        }
        let restored = self
            .saved
            .keys
            .iter()
            .map(|key| Replica::with_key(key, Saved::VALUE));
        done.acknowledged = match step {
            Step::Restore => Arc::new(Partition::all().zip(restored).collect()),
            _ => Arc::default(),
        };
        let interrupted = |files| State {
            files,
            is_half_made: *step != Step::Rebuild,
            acknowledged: Arc::clone(&done.acknowledged),
            is_whole: false,
            ..state.clone()
        };
        let mut moments = Vec::from_iter(history.into_iter().map(interrupted));
        done.is_whole = true;
        done.is_half_made = false;
        done.cluster.counts_on_directory = false;
        if *step == Step::Rebuild && state.is_whole && state.cluster.counts_on_directory {
            done.set_aside = done.earlier(SET_ASIDE);
        }
        moments.push(done);
        moments
    }

    /// The state before each operation of a start of the node, and at its end. None if the node does not serve.
    fn serve(&self, state: &State) -> Vec<State> {
        let mut started = state.clone();
        started.copy = state.earlier(DATA);
        started.files.time += 1;
        let (time, mut files) = (started.files.time, started.files.clone());
        // What the cluster relies on, from which operation on.
        let mut told = vec![(0, state.cluster.clone())];
        let (acknowledged, history) = self.run(&mut files, 0, || {
            let tell = |cluster| told.push((Files::operations(), cluster));
            let mut node = Node::start(state.id, time, &state.cluster, tell)
                .ok()
                .filter(Node::is_admitted)?;
            let cluster = Cluster {
                promised: node.claim(),
                counts_on_directory: true,
                ..told.last()?.1.clone()
            };
            told.push((Files::operations(), cluster));
            Some((Files::operations(), Arc::new(node.replicas())))
        });
        let Some((acknowledged_at, acknowledged)) = acknowledged else {
            return Vec::new();
        };
        let moment = |(operations, files)| {
            let (_, cluster) = told
                .iter()
                .rfind(|(from, _)| *from <= operations)
                .expect("one is from 0");
            State {
                files,
                cluster: cluster.clone(),
                is_half_made: false,
                acknowledged: Arc::clone(if operations < acknowledged_at {
                    &state.acknowledged
                } else {
                    &acknowledged
                }),
                ..started.clone()
            }
        };
        history
            .into_iter()
            .chain([files])
            .enumerate()
            .map(moment)
            .collect()
    }
}
