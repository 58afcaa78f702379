use super::*;
use crate::commands::scripts::Allowance;
use mlua::{Function, Lua};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};

/// Otherwise Lua would take steps that nobody has counted.
#[tokio::test(start_paused = true)]
async fn a_search_ends_where_that_of_lua_does() {
    let (lua, bounds, mut rng) = (Lua::new(), Bounds::new(), StdRng::seed_from_u64(1));
    let both = "local text, pattern, from, is_plain, most = ...
        local found, why, last = pcall(string.find, text, pattern, from + 1, is_plain)
        local replaced, _, count = pcall(string.gsub, text, pattern, '', most)
        return last and math.max(why, last), count or 0, why == 'unfinished capture'";
    let both: Function = lua.load(both).into_function().unwrap();
    let parts = "a a b . . * * + - ? ^ $ ( ) () (.) (a*) (.-) %1 %1 %2 %0 % %b %bab %baa %f %f[a] %f[%z] [ ] [^ [ab] [^a] [a-c] [a-] \
                 []a] [%]b] [%d-] [1-%%] %a %A %c %d %l %p %s %u %w %x %z %. \0";
    let parts = Vec::from_iter(parts.split(' '));
    for _ in 0..40_000 {
        let [parts_count, length, from, most] = [6, 9, 3, 5].map(|end| rng.random_range(0..end));
        let pattern = String::from_iter((0..parts_count).map(|_| *parts.choose(&mut rng).unwrap()));
        let text = String::from_iter(
            (0..length).map(|_| char::from(*b"aaaaaabbbbG1.-])\x0b \0".choose(&mut rng).unwrap())),
        );
        let (from, is_plain) = (from.min(length), rng.random_bool(0.1));
        let (last, count, fails_later): (Option<usize>, usize, bool) =
            both.call((&*text, &*pattern, from, is_plain, most)).unwrap();
        bounds.begin(Allowance::WHOLE);
        let found = find(text.as_bytes(), pattern.as_bytes(), from, Some(is_plain), &bounds).unwrap();
        assert!(
            found == last || fails_later,
            "{pattern:?} in {text:?} from {from}: {found:?}, {last:?}"
        );
        let replaced = replace(text.as_bytes(), pattern.as_bytes(), 0, most, &bounds).unwrap();
        assert_eq!(replaced, count, "{pattern:?} in {text:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn each_step_counts() {
    let (bounds, text) = (Bounds::new(), [b'a'; 800]);
    for (pattern, is_plain, instructions) in [
        ("b", None, 200),
        ("[bcdef]", None, 801),
        ("%f[bcdef]", None, 801),
        ("^%bab", None, 100),
        ("()%1", None, 200),
        ("aab", Some(false), 299),
    ] {
        bounds.begin(Allowance::WHOLE);
        find(&text, pattern.as_bytes(), 0, is_plain, &bounds).unwrap();
        assert_eq!(
            Allowance::WHOLE.instructions - bounds.left().instructions,
            instructions,
            "{pattern}"
        );
    }
    let find = |part: &str, count| find(&text, part.repeat(count).as_bytes(), 0, None, &bounds).ok();
    assert_eq!([find("()", 32), find("()", 33)], [Some(Some(1)), Some(None)]);
}
