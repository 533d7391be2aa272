//! Random faults between writers and their server: no write is lost, and a reported conflict never
//! changed anything.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use bytes::Bytes;
use records::s3::S3Store;
use records::{Key, RecordStore, Version};

use crate::proxy::{Fault, ProxiedRequest, Proxy, slow_down};
use crate::server::{Server, connection, is_soak};

const WRITERS: u64 = 4;
const WRITES: u64 = 12;

/// A pseudo-random number for a seed and a request number.
fn mixed(seed: u64, number: usize) -> u64 {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ (number as u64 + 1);
    for _ in 0..3 {
        state ^= state >> 30;
        state = state.wrapping_mul(0xbf58_476d_1ce4_e5b9);
        state ^= state >> 27;
    }
    state
}

fn fate_of(seed: u64, seen: &ProxiedRequest) -> Fault {
    let chance = mixed(seed, seen.number);
    match chance % 100 {
        0..=5 => Fault::CutBefore,
        6..=13 => Fault::AnswerLost,
        14..=17 => Fault::AnswerCut,
        18..=22 => slow_down(),
        23..=27 => Fault::Delayed(Duration::from_millis(chance / 100 % 120)),
        28 => Fault::Swallowed,
        _ => Fault::Passes,
    }
}

/// A writer's confirmed and uncertain additions.
#[derive(Default)]
struct Account {
    done: Vec<String>,
    in_doubt: Vec<String>,
}

/// Appends a line to a shared record.
async fn add(store: &S3Store, line: &str, account: &mut Account) {
    let shared = Key::new("shared").unwrap();
    for _ in 0..200 {
        let Ok(present) = store.get(&shared).await else { continue };
        let (text, version) = match &present {
            Some(record) => {
                (std::str::from_utf8(&record.body).unwrap().to_owned(), record.version.clone())
            }
            None => (String::new(), Version::absent()),
        };
        let body = Bytes::from(format!("{text}{line}\n"));
        match store.put_if_version(&shared, body, &version).await {
            Ok(_) => return account.done.push(line.to_owned()),
            // Nothing was changed, which the end of the test verifies.
            Err(error) if error.is_conflict() => {}
            Err(error) => {
                assert!(error.leaves_doubt(), "{error:?}");
                return account.in_doubt.push(line.to_owned());
            }
        }
    }
    panic!("{line} was never written");
}

/// The response timeout: far above this machine's current latency, but short enough that lost
/// responses do not slow the test.
async fn response_timeout(direct: &S3Store) -> Duration {
    let key = Key::new("shared").unwrap();
    let mut slowest = Duration::ZERO;
    for _ in 0..5 {
        let sent_at = Instant::now();
        direct.get(&key).await.unwrap();
        slowest = slowest.max(sent_at.elapsed());
    }
    (slowest * 10).max(Duration::from_millis(700))
}

async fn round(seed: u64) {
    let mut settings = Server::SeaweedFs.bucket().await;
    // The probe's requests get no faults.
    let direct = S3Store::new(connection(settings.clone())).unwrap();
    let proxy = Proxy::before(&Server::SeaweedFs.endpoint(), move |seen| {
        if seen.target.contains("probe") { Fault::Passes } else { fate_of(seed, seen) }
    })
    .await;
    settings.endpoint = Some(proxy.endpoint());
    settings.timeouts.answer = response_timeout(&direct).await;
    let store = S3Store::new(connection(settings)).unwrap();
    let mut writers = tokio::task::JoinSet::new();
    for writer in 0..WRITERS {
        let store = store.clone();
        writers.spawn(async move {
            let mut account = Account::default();
            for write in 0..WRITES {
                add(&store, &format!("{writer}-{write}"), &mut account).await;
            }
            account
        });
    }
    let accounts = writers.join_all().await;
    let record = direct.get(&Key::new("shared").unwrap()).await.unwrap().unwrap();
    let text = std::str::from_utf8(&record.body).unwrap();
    let lines: Vec<_> = text.lines().map(str::to_owned).collect();
    let stored_lines: HashSet<_> = lines.iter().cloned().collect();
    assert_eq!(
        lines.len(),
        stored_lines.len(),
        "seed {seed}: something was written twice: {lines:?}"
    );
    let mut known_lines = HashSet::new();
    for account in &accounts {
        for line in &account.done {
            assert!(
                stored_lines.contains(line),
                "seed {seed}: {line} was acknowledged and is lost"
            );
        }
        known_lines.extend(account.done.iter().chain(&account.in_doubt).cloned());
    }
    assert!(
        stored_lines.is_subset(&known_lines),
        "seed {seed}: a write was kept that its writer was told was not"
    );
    let sure: usize = accounts.iter().map(|account| account.done.len()).sum();
    assert!(
        sure * 2 > usize::try_from(WRITERS * WRITES).unwrap(),
        "seed {seed}: only {sure} are sure"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn nothing_is_lost_and_conflicts_are_honest() {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let first = number("FAULT_SEED").unwrap_or(0);
    let rounds = number("FAULT_ROUNDS").unwrap_or(if is_soak() { 20 } else { 3 });
    for seed in first..first + rounds {
        round(seed).await;
    }
}
