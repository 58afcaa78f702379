//! Seeded bugs: small patches to production code. Each must be caught by a test.
//!
//! The model's mutants break the protocol itself. They cannot break what surrounds it: the WAL, the codec,
//! the store, timers and threads. For that, `katakv-mutate` builds a copy of the workspace with all seeded bugs,
//! makes one at a time active, and three layers of tests look for it:
//!
//! | layer | what runs |
//! |---|---|
//! | `replay` | traces of the model on real nodes; a divergence is shrunk to its shortest trace |
//! | `simulation` | whole clusters with faults, one seed after the other |
//! | `suite` | the store's own tests of the part that has the bug |
//!
//! Each runs in a process of its own, since a bug may crash it or let it hang.
//!
//! The simulation misses bugs that need a snapshot and a checkpoint within a few disk calls, that only delay
//! an answer, or that need certificates or stalling clients. The result of `--layer replay` overstates how
//! well the replay finds unknown bugs, because the replay was developed against these bugs. CI does not run
//! the matrix, which takes more than an hour.
//!
//! | file | what it holds |
//! |---|---|
//! | `*.toml` | the bugs, by the part that they are in |
//! | `catalog` | the format of a bug |
//! | `layers` | the three layers |
//! | `divergence` | the shortest trace that shows a bug |
//! | `matrix` | which layer caught which bug, as a table and as JSON |

pub mod catalog;
pub mod divergence;
pub mod layers;
pub mod matrix;
