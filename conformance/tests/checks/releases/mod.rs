//! What each release has stored opens, whole. The samples are in `conformance/releases`. Each was written once, by its
//! release.

#![allow(clippy::unwrap_used)]

mod newer_data;
mod stored_data;

use crate::programs::run_in;
use katakv_testkit::samples::{self, RELEASES};
use std::process::Command;

/// Whoever has to change a sample to make a test pass has broken a promise.
#[test]
fn the_samples_are_as_their_releases_wrote_them() {
    let checksums = std::fs::read_to_string(samples::folder().join("SHA256SUMS")).unwrap();
    for release in RELEASES {
        for file in ["samples.tar.xz", "expected.json"] {
            assert!(
                checksums.contains(&format!("  {release}/{file}\n")),
                "{release}/{file}"
            );
        }
    }
    let checked = Command::new("sha256sum")
        .args(["--check", "--quiet", "SHA256SUMS"])
        .current_dir(samples::folder())
        .status();
    assert!(checked.unwrap().success());
}
