use super::*;
use crate::security::Credentials;
use crate::security::files::Files;

fn wanted(renew: &[&str]) -> Wanted {
    Wanted {
        clients: vec![("billing".to_owned(), Role::Write)],
        renew: renew.iter().map(|name| (*name).to_owned()).collect(),
        ..Wanted::default()
    }
}

#[test]
fn makes_what_is_missing_and_renews_only_what_is_asked_for() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    assert_eq!(issue(dir, &wanted(&[])).unwrap().len(), 9);
    assert_eq!(
        Credentials::open(dir.join("node2")).unwrap().holder(),
        Holder::Node(NodeId(2))
    );
    let billing = Credentials::open(dir.join("billing")).unwrap();
    let token = billing.token().unwrap();
    let role = || Credentials::open(dir.join("node0")).unwrap().role(&token);
    assert_eq!(
        (billing.holder(), role()),
        (Holder::Client(Role::Write), Some(Role::Write))
    );

    assert!(issue(dir, &wanted(&[])).unwrap().is_empty());
    let ends = || Files::read(&dir.join("node1")).unwrap().expiry_if_soon();
    assert_eq!(ends(), None);
    let soon = Wanted {
        days: 20,
        ..wanted(&["node1"])
    };
    let key = || fs::read(dir.join("node1").join(KEY)).unwrap();
    let before = key();
    assert_eq!(issue(dir, &soon).unwrap(), ["node1"]);
    assert!(key() == before, "a process must not read half of a new pair");
    assert!(ends().is_some(), "its end is reported");
    let error = issue(dir, &wanted(&["node3"])).unwrap_err().to_string();
    assert!(error.contains("node3") && error.contains("node2"), "{error}");

    fs::remove_file(dir.join("billing").join(TOKEN)).unwrap();
    assert_eq!(issue(dir, &wanted(&[])).unwrap(), ["billing"]);
    assert_eq!(role(), None, "a new token replaces the old one");

    let downgraded = Wanted {
        clients: vec![("billing".to_owned(), Role::Read)],
        ..wanted(&[])
    };
    assert_eq!(issue(dir, &downgraded).unwrap(), ["billing"]);
    let billing = Credentials::open(dir.join("billing")).unwrap();
    let node = Credentials::open(dir.join("node0")).unwrap();
    assert_eq!(billing.holder(), Holder::Client(Role::Read));
    assert_eq!(node.role(&billing.token().unwrap()), Some(Role::Read));
}

#[test]
fn a_renewal_takes_away_no_host_and_no_authority() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let with_host = Wanted {
        hosts: vec!["db.example.com".to_owned()],
        ..wanted(&[])
    };
    issue(dir, &with_host).unwrap();
    let accepted = dir.join("node0").join(CA);
    let both = format!(
        "{}\n{}",
        "another authority",
        fs::read_to_string(&accepted).unwrap()
    );
    fs::write(&accepted, &both).unwrap();
    issue(dir, &wanted(&["node0"])).unwrap();
    assert_eq!(fs::read_to_string(&accepted).unwrap(), both);
    let hosts = update_hosts(dir, &wanted(&[])).unwrap();
    assert_eq!(hosts, ["127.0.0.1", "db.example.com", "localhost"]);
}

/// Whenever it is interrupted, it can be repeated, and every token that there is works.
#[test]
fn what_an_earlier_attempt_has_not_finished_is_made_again() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let authority = dir.join(AUTHORITY);
    fs::create_dir_all(&authority).unwrap();
    new_key(&authority.join(KEY)).unwrap();
    issue(dir, &wanted(&[])).unwrap();
    fs::remove_file(dir.join("billing").join(TOKEN)).unwrap();
    for missing in ["node0/tokens", "read/cert.pem", "router/key.pem"] {
        fs::remove_file(dir.join(missing)).unwrap();
        issue(dir, &wanted(&[])).unwrap();
        let node = Credentials::open(dir.join("node0")).unwrap();
        for name in ["read", "write", "billing"] {
            let token = Credentials::open(dir.join(name)).unwrap().token().unwrap();
            assert!(node.role(&token).is_some(), "{name}, {missing}");
        }
    }
}

#[test]
fn no_second_authority_is_made_for_certificates_whose_own_is_elsewhere() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    issue(dir, &wanted(&[])).unwrap();
    fs::remove_dir_all(dir.join(AUTHORITY)).unwrap();
    assert!(issue(dir, &wanted(&[])).unwrap().is_empty());
    let error = issue(dir, &wanted(&["*"])).unwrap_err().to_string();
    assert!(error.contains("Put it back"), "{error}");
    assert!(!dir.join(AUTHORITY).exists());
}

#[test]
fn nodes_that_are_not_asked_for_get_the_new_tokens_too() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let five = Wanted {
        nodes: 5,
        ..wanted(&[])
    };
    issue(dir, &five).unwrap();
    let old = Credentials::open(dir.join("billing")).unwrap().token().unwrap();
    fs::remove_file(dir.join("billing").join(TOKEN)).unwrap();
    issue(dir, &wanted(&[])).unwrap();
    assert_eq!(Credentials::open(dir.join("node4")).unwrap().role(&old), None);
}

/// Otherwise any client could pretend to be the server of a browser or of a client of Redis.
#[test]
fn only_the_certificates_of_servers_name_hosts() {
    let dir = tempfile::tempdir().unwrap();
    issue(dir.path(), &wanted(&[])).unwrap();
    for (name, is_server) in [
        ("node0", true),
        ("router", true),
        ("write", false),
        ("billing", false),
    ] {
        let file = dir.path().join(name).join(CERTIFICATE);
        let certificate = CertificateDer::from_pem_file(file).unwrap();
        let certificate = webpki::EndEntityCert::try_from(&certificate).unwrap();
        let mut hosts = certificate.valid_dns_names();
        assert_eq!(hosts.any(|host| host == "localhost"), is_server, "{name}");
    }
}

#[test]
fn all_certificates_are_renewed_at_once_and_have_what_strict_verification_needs() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let issuers = dirs.map(|dir| {
        issue(dir.path(), &wanted(&[])).unwrap();
        assert_eq!(issue(dir.path(), &wanted(&["*"])).unwrap().len(), 8);
        let der = CertificateDer::from_pem_file(dir.path().join("node0").join(CERTIFICATE)).unwrap();
        // The extensions 2.5.29.*: the id of its key, its usage, and the id of the authority's key.
        for extension in [14, 15, 35] {
            assert!(
                der.windows(5).any(|oid| oid == [6, 3, 85, 29, extension]),
                "{extension}"
            );
        }
        webpki::EndEntityCert::try_from(&der).unwrap().issuer().to_vec()
    });
    assert_ne!(issuers[0], issuers[1]);
}

#[test]
fn a_renewal_covers_the_nodes_that_an_earlier_run_has_added() {
    let dir = tempfile::tempdir().unwrap();
    let five = Wanted {
        nodes: 5,
        ..wanted(&[])
    };
    issue(dir.path(), &five).unwrap();
    assert_eq!(issue(dir.path(), &wanted(&["node4"])).unwrap(), ["node4"]);
    let renewed = issue(dir.path(), &wanted(&["*"])).unwrap();
    assert_eq!(
        renewed[..6],
        ["node0", "node1", "node2", "node3", "node4", "router"]
    );
}
