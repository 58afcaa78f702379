//! Expressions: a slip is refused, and every search evaluates the rest.

use crate::explorer::explorer;
use crate::{in_file, read, run, scope};
use katakv_core::Correct;
use katakv_model::expression::Expression;
use katakv_model::question::{Answer, Question};
use katakv_model_search::own::Condition;
use serde_json::{Value, json};

/// The rows of a table whose cells are divided by ` ¦ `.
pub fn rows<const N: usize>(table: &str) -> impl Iterator<Item = [&str; N]> {
    table.trim().lines().map(|row| {
        Vec::from_iter(row.split('¦').map(str::trim))
            .try_into()
            .expect(row)
    })
}

#[test]
fn a_slip_is_refused_before_the_search() {
    for [text, hint] in rows(
        r#"
        nodes.all(n, n.role != "leder")                ¦ in `n.role != "leder"`: unknown role "leder"; did you mean "leader"?
        acks.all(a, !("lost" in a.answers))            ¦ did you mean "LOST"?
        !(n0.role in ["follower", "Leader"])           ¦ in `n0.role in ["follower", "Leader"]`
        nodes.map(n, n.role) != ["leder"]              ¦ did you mean "leader"?
        {"leder": 1}[n0.role] == 1                     ¦ did you mean "leader"?
        string(n0.role) != (true ? "leader" : "leder") ¦ in `string(n0.role) != (true ? "leader" : "leder")`
        n0.epoch < 2 || nodes[0].comit > 0             ¦ in `nodes[0].comit`: unknown field "comit"; did you mean "commit"?
        !has(n0.comit)                                 ¦ "commit"
        n0["comit"] == 0                               ¦ "commit"
        true || banana                                 ¦ unknown variable
        nodes.all(n, true) && n.serves                 ¦ unknown variable
        n4.serves                                      ¦ unknown variable
        n0.vote != "n4"                                ¦ unknown node id
        n0.value != "v1"                               ¦ unknown value
        n1.vote != 0                                   ¦ "n0", "n1", "n2", ""
        n1.vote != null                                ¦ in `null`
        n1.leader != n0                                ¦ `.id`
        n1.epoch != "e1"                               ¦ a number with a text
        n0.role != n0.leader                           ¦ no role is equal to any node id
        n0.serves != -n0.epoch                         ¦ in `n0.serves != -n0.epoch`: it compares a boolean with a number
        acks.all(a, a.level >= "quorum")               ¦ no order
        !n0.role.startsWith("eader")                   ¦ in `n0.role.startsWith("eader")`: it is never true
        !n0.role.endsWith("lead")                      ¦ never true
        !n0.epoch.contains("1")                        ¦ does not take a number and a text
        n0.id + 1 == "n1"                              ¦ `+` does not take
        string(n0) == ""                               ¦ does not take a node
        nodes.exist(n, n.serves)                       ¦ did you mean "exists"?
        nodes.all(n, n.epoch)                          ¦ in `nodes.…(n, …)`: a condition is neither
        n0.all(n, true)                                ¦ is no list
        nodes.epoch == 0                               ¦ has no field
        n0.epoch in [1, "2"]                           ¦ mixes
        [n0.role, n0.epoch] != ["leder", 1]            ¦ did you mean "leader"?
        [n0.role, n0.epoch] != ["leader", 1, 2]        ¦ it compares a tuple
        last.kind != "crsh"                            ¦ "crash"
        messages.all(m, m.kind != "vote")              ¦ "Vote"
        [nodes].map(a, a+a+a+a+a+a).map(a, a+a+a+a+a+a).map(a, a+a+a+a+a+a) == [] ¦ can grow
        ["0123456789"].map(a, a+a+a+a+a+a+a+a+a).map(a, a+a+a+a+a+a+a+a+a).map(a, a+a+a+a+a+a+a+a+a).map(a, a+a+a+a+a+a+a+a+a) == [] ¦ can grow
    "#,
    ) {
        let error = Expression::new(text, &[scope("tiny")], &[]).err().expect(text);
        assert!(error.contains(hint), "{text}: {error}");
    }
}

#[test]
fn an_expression_sees_nodes_members_messages_and_the_last_step() {
    for [name, text, steps] in rows(
        r#"
        base ¦ messages.exists(m, m.kind == "Vote" && m.from == "n2" && m.to == "n1" && m.epoch == 1) ¦ 4
        base ¦ last.kind == "sync" && last.node == "n2" && last.message.kind == ""                  ¦ 2
        takeover ¦ last.message.kind == "Appended" && last.message.index == 2                       ¦ 4
        takeover ¦ messages.exists(m, m.kind == "Append" && m.index == 2)                           ¦ 1
        client ¦ messages.exists(m, m.from == "client") && acks.all(a, a.value == "v0")             ¦ 1
        refusals ¦ last.kind == "no-op"                                                             ¦ 1
        move ¦ size(nodes) == 4 && members.size() == 3 && n4.members == [] && !n4.is_away           ¦ 0
        move ¦ members.exists_one(n, n.is_moving && "n4" in n.members) && n4 in members             ¦ 1
        increments ¦ n0.value != "1" && n0 != n1 && has(n0.vote)                                    ¦ 0
        base ¦ [n0.role, n0.epoch] in [["leader", 1], ["candidate", 1]]                             ¦ 1
        transactions ¦ n0.value != "v1"                                                             ¦ 0
        base ¦ {"a": n0.epoch}.a * 2 == int("2") && n0["role"].contains("did") && "a" in {"a": 1}   ¦ 1
        base ¦ (n0.id + string(n0.epoch)).endsWith("01") && n0.id < n1.id && n0.role.startsWith("c") ¦ 1
        base ¦ (n0.serves ? n0.role : "none") == "none" && (true ? {1: 2} : {3: 4})[1] == 2         ¦ 0
    "#,
    ) {
        let answer = Question::new(text).and_then(|question| question.ask(scope(name), &Correct, |_| {}));
        let Answer::Found(path) = answer.expect(text) else {
            panic!("{text}")
        };
        assert_eq!(path.len().to_string(), steps, "{text}");
    }
}

#[test]
fn a_reduction_is_off_only_where_it_would_hide_something() {
    for [text, reductions] in rows(
        r#"
        nodes.all(n, n.role in ["leader"]) || last.kind == "crash" ¦ true false
        nodes.all(n, n.role in ["leader"]) || last.kind != "crash" ¦ true true
        last.kind != "crash" || last.node == "n0"                  ¦ false true
        last.node == "n0"                                          ¦ false false
        n1.serves                                                  ¦ false true
        nodes.all(n, n.vote != "n1")                               ¦ false true
        nodes.map(n, n.epoch) != [0, 1, 0]                         ¦ false true
        messages.size() < 3                                        ¦ true false
        last.message.kind != "Vote"                                ¦ true false
    "#,
    ) {
        let mut tiny = scope("tiny");
        Expression::new(text, &[], &[])
            .unwrap()
            .fit_as_invariant(&mut tiny);
        assert_eq!(
            format!("{} {}", tiny.symmetry, tiny.drop_dead_messages),
            reductions,
            "{text}"
        );
    }
}

#[test]
fn what_never_applied_is_not_said_to_hold() {
    for [text, verdict, said] in rows(
        r#"
        nodes.all(n, !n.serves || n.commit > 0)       ¦ holds         ¦ true in all
        nodes.all(n, n.epoch < 2 ? true : false)      ¦ holds         ¦ true in all
        nodes.all(n, n.epoch < 2 || n.commit > 7)     ¦ not exercised ¦ `n.commit > 7` never applied
        [{"a": acks.all(a, a.copies > 7)}.a] == [true] ¦ not exercised ¦ `a.copies > 7` never applied
    "#,
    ) {
        let code = if verdict == "holds" { 0 } else { 3 };
        let found: Value =
            serde_json::from_str(&run(&["check", "base", "--json", "--always", text], code)).unwrap();
        assert_eq!(found["verdict"] == "holds", verdict == "holds", "{text}");
        assert_eq!(found["always"][0]["verdict"], verdict, "{text}");
        assert!(found["always"][0]["text"].to_string().contains(said), "{found}");
    }
    let junit = in_file("", |file| {
        run(
            &[
                "check",
                "base",
                "--always",
                "acks.all(a, a.copies > 7)",
                "--junit",
                &file.to_string_lossy(),
            ],
            3,
        );
        std::fs::read_to_string(file).unwrap()
    });
    assert!(junit.contains("in base\"><skipped"), "{junit}");
    // One scope with an acknowledgement is enough.
    run(
        &["check", "base", "tiny", "--always", "acks.all(a, a.copies > 0)"],
        0,
    );
    let printed = run(
        &[
            "check",
            "base with transfers=1,writes=3,batches=[2],start=leading",
        ],
        0,
    );
    let of_budgets = printed.lines().filter(|line| line.contains("was never"));
    let unused = Vec::from_iter(of_budgets.filter_map(|line| Some(line.split_once(", `")?.1)));
    assert_eq!(
        unused,
        [
            "writes=3` was never used beyond 2.",
            "transfers=1` was never used."
        ]
    );
}

#[test]
fn every_search_has_ones_own_properties_and_gives_the_path_to_an_error() {
    for search in [
        "check base",
        "check storm --seconds 30",
        "mix --shard 999/999 --scopes 2",
    ] {
        let with = |text| Vec::from_iter(search.split(' ').chain(["--always", "true", "--always", text]));
        let printed = run(&with("last.kind != 'timeout'"), 1);
        assert!(printed.contains("last.kind != 'timeout'"), "{printed}");
        assert_eq!(read(printed).unwrap()[0].steps.len(), 1, "{search}");
        assert_eq!(
            read(run(&with("last.kind != ''"), 1)).unwrap()[0].steps,
            [],
            "{search}"
        );
        let error = run(&with("last.kind != 'timeout' || n0.log[99].is_write"), 2);
        assert!(
            error.contains("cannot evaluate") && error.contains("1. n"),
            "{search}: {error}"
        );
    }
    // One violation hides no other verdict.
    let printed = run(
        &[
            "check",
            "base",
            "--json",
            "--always",
            "true",
            "--always",
            "n1.epoch == 0",
        ],
        1,
    );
    let found: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(
        [&found["always"][0], &found["always"][1], &found["scopes"][0]].map(|it| &it["verdict"]),
        ["holds", "fails", "holds"]
    );
    assert_eq!(read(printed).unwrap()[0].steps.len(), 1);
    let printed = run(
        &[
            "check",
            "tiny",
            "--mutant",
            "acknowledge-before-sync",
            "--always",
            "true",
        ],
        1,
    );
    // The user's property gets a verdict even though a built-in property is violated.
    assert!(printed.contains("`true` in tiny: true in all") && read(printed).unwrap()[0].mutant.is_some());
}

#[test]
fn a_constraint_restricts_the_search_and_its_verdict() {
    for search in ["--threads=1", "--threads=2"] {
        let printed = run(
            &[
                "check",
                "tiny",
                search,
                "--only",
                "last.kind != 'write'",
                "--always",
                "writes == 0",
            ],
            0,
        );
        for said in [
            "(restricted by --only)",
            "verdicts apply only on",
            "states, only on paths where `last.kind",
            "`writes=1` was never",
        ] {
            assert!(printed.contains(said), "{said}: {printed}");
        }
    }
    assert!(
        run(
            &["find", "base", "a leader serves", "--only", "last.kind != 'sync'"],
            1
        )
        .contains("only on paths")
    );
    assert!(run(&["check", "base", "--only", "writes > 0"], 2).contains("leaves no state"));
}

#[test]
fn limits_hold_inside_an_expression_and_while_a_file_is_read() {
    run(
        &[
            "check",
            "base",
            "--always",
            &("n0.serves ? true : ".repeat(30) + "true"),
        ],
        0,
    );
    let many = ["nodes"; 10].join("+");
    let slow = format!("({many}).all(n, ").repeat(6) + "true))))))";
    for search in [
        &["find", "base"][..],
        &["check", "base", "--always"],
        &["check", "base", "--eventually"],
    ] {
        run(&[search, &[&slow, "--seconds", "0"]].concat(), 3);
    }
    in_file(format!("[{}0]", "[0],".repeat(1 << 22)), |file| {
        for limit in ["--memory-mib=1", "--seconds=0"] {
            run(&["diagram", &file.to_string_lossy(), "-o", "never.svg", limit], 3);
        }
    });
}

#[test]
fn the_explorer_searches_for_an_expression_as_it_was_typed() {
    let find = |text| {
        let request =
            json!({"ask": "find", "text": text, "renews": false, "setting": {"scope": "base"}, "path": [0]});
        explorer(request)
    };
    let error = find("n0.log[0].epoch == 1")["error"].to_string();
    assert!(error.contains("`n0.log[0].epoch == 1`"), "{error}");
    assert_eq!(find("n0.epoch == 1 // a campaign")["answer"]["steps"], 1);
}

#[test]
fn a_name_in_place_of_an_expression_leads_to_find() {
    let error = run(&["check", "base", "--always", "election safety"], 2);
    assert!(error.contains("find SCOPE 'election safety'"), "{error}");
}
