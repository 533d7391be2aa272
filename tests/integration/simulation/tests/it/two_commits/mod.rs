//! Two commits, consecutive or on separate branches, are planned against one state and applied in either order or at once.
//!
//! Each plan is refused, or changes only what it showed, from the value that it showed. No object has two records. Plans that are
//! independent both apply.

mod commit;
mod estate;
mod oracle;

use commit::{Commit, Edit};
use estate::MemoryEstate;
use oracle::{Planned, Records};
use simulation::dice::Dice;
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug)]
enum Order {
    OlderFirst,
    NewerFirst,
    AtOnce,
}

const OF_OUTPUTS: &[Edit] = &[Edit::SetVariable, Edit::SetOutput, Edit::RemoveOutput];

/// The edits of the older and of the newer commit, and how many of 1000 such pairs are consecutive. Edits that are drawn from all
/// kinds alone would rarely meet.
const THEMES: [(&[Edit], &[Edit], u32); 7] = [
    (&Edit::ALL, &Edit::ALL, 0),
    (&Edit::ALL, &Edit::ALL, 1000),
    (&[Edit::SetB], &[Edit::SetB], 0),
    (&[Edit::Add, Edit::SetA], &[Edit::SetB, Edit::SetB, Edit::Replace, Edit::Remove], 0),
    (OF_OUTPUTS, &[Edit::SetB], 200),
    (OF_OUTPUTS, OF_OUTPUTS, 500),
    (&[Edit::Add], &[Edit::Rename, Edit::Rename, Edit::Remove], 1000),
];

/// Checks one seed, and returns the situations that it reached.
async fn check(seed: u64) -> Vec<&'static str> {
    let mut dice = Dice::new(seed);
    let base = Commit::first(&mut dice);
    let (first, second, consecutive) = THEMES[dice.below(THEMES.len())];
    let older = base.next(first, &mut dice);
    let parent = if dice.happens(consecutive) { &older } else { &base };
    let newer = parent.next(second, &mut dice);
    let texts = [&base, &older, &newer].map(Commit::text);
    let estate = MemoryEstate::new(dice.fork());
    assert_eq!(estate.apply(&estate.plan(&texts[0]).await).await, []);
    let before = Records::of(&*estate.state().await).unwrap();
    let saved = [estate.plan(&texts[1]).await, estate.plan(&texts[2]).await];
    let plans = [Planned::new(&base, &older, &saved[0]), Planned::new(&base, &newer, &saved[1])];
    let are_independent = oracle::are_independent(&plans[0], &plans[1]);
    for order in [Order::OlderFirst, Order::NewerFirst, Order::AtOnce] {
        let estate = estate.copy(dice.fork()).await;
        let (one, other) = (estate.apply(&saved[0]), estate.apply(&saved[1]));
        let refusals: [_; 2] = match order {
            Order::OlderFirst => [one.await, other.await],
            Order::NewerFirst => {
                let other = other.await;
                [one.await, other]
            }
            Order::AtOnce => tokio::join!(one, other).into(),
        };
        let applied = plans.iter().zip(&refusals).filter(|(_, refusals)| refusals.is_empty());
        let applied = Vec::from_iter(applied.map(|(plan, _)| plan));
        let least = match order {
            _ if are_independent => 2,
            Order::OlderFirst | Order::NewerFirst => 1,
            Order::AtOnce => 0,
        };
        let checked = match applied.len() < least {
            true => Err("a plan was refused without need".to_owned()),
            false => Records::of(&*estate.state().await)
                .and_then(|after| oracle::check(&before, &applied, &after)),
        };
        if let Err(violation) = checked {
            let texts = texts.join("\n# The next plan's commit\n");
            panic!(
                "TWO_COMMITS_SEEDS={seed}..{}, {order:?}: {violation}\n{refusals:#?}\n{texts}",
                seed + 1
            );
        }
    }
    oracle::situations(&plans[0], &plans[1])
}

#[tokio::test]
async fn each_plan_is_refused_or_does_what_it_showed() {
    let given = std::env::var("TWO_COMMITS_SEEDS").ok().map(|range| {
        let (first, end) = range.split_once("..").unwrap();
        first.parse().unwrap()..end.parse().unwrap()
    });
    let fewest = if std::env::var_os("PLUMB_TEST_SOAK").is_some() { 20_000 } else { 20 };
    let mut reached = BTreeMap::<&str, usize>::new();
    for seed in given.clone().unwrap_or(0..fewest + 500) {
        if given.is_none() && seed >= fewest && reached.len() == oracle::SITUATIONS {
            break;
        }
        for situation in Box::pin(check(seed)).await {
            *reached.entry(situation).or_default() += 1;
        }
    }
    println!("{reached:#?}");
    assert!(given.is_some() || reached.len() == oracle::SITUATIONS, "{reached:#?}");
}

#[tokio::test]
async fn a_slow_write_of_an_unchanged_instance_does_not_delay_the_others() {
    let blocks = |body: &str| {
        let block = |name| format!("resource \"terraform_data\" \"{name}\" {{\n{body}\n}}\n");
        ('a'..='j').map(block).collect::<String>()
    };
    let estate = MemoryEstate::new(Dice::new(0));
    assert!(estate.apply(&estate.plan(&blocks("")).await).await.is_empty());
    let earlier = estate.written().len();
    let plan = estate.plan(&blocks("lifecycle { create_before_destroy = true }")).await;
    assert!(estate.apply(&plan).await.is_empty());
    let mut written = estate.written().split_off(earlier);
    written.retain(|key| key.as_str().contains("r/i/"));
    assert!(written.len() == 10 && !written.is_sorted(), "{written:?}");
}
