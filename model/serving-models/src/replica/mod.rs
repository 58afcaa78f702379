//! Three replicas whose disks fail.
