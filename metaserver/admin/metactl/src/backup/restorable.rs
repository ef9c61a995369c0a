//! The times that `metactl backup list` and `metactl backup verify` show as restorable.

use std::fmt::Write as _;

use metafs_backup::verify::{damaged_batch, gaps, window};
use metafs_backup::{Gap, Retrier, last_good_ms};
use metafs_backup_stores::AnyStore;
use metafs_types::{RestoreWindow, moment};

#[derive(Debug, Default)]
pub struct Restorable {
    pub window: Option<RestoreWindow>,
    pub gaps: Vec<Gap>,
    /// The damage at which the window ends.
    pub damage: Option<String>,
}

impl Restorable {
    pub async fn read(store: &AnyStore, retrier: &Retrier, checks_journal: bool) -> Self {
        let mut found =
            Self { window: window(store.rows(), retrier).await.ok(), ..Self::default() };
        if checks_journal && let Some(damage) = damaged_batch(store.rows(), retrier).await {
            let good = found.window.zip(last_good_ms(store.rows(), retrier, damage.key).await);
            found.window = good.map(|(window, latest_ms)| RestoreWindow { latest_ms, ..window });
            found.damage = Some(damage.to_string());
        }
        if let Some(window) = found.window {
            found.gaps = gaps(store.rows(), retrier, window).await;
        }
        found
    }

    /// Whether the damage that was found keeps a restore from reaching this time.
    pub fn is_cut_before(&self, time_ms: i64) -> bool {
        self.damage.is_some() && self.window.is_none_or(|window| window.latest_ms < time_ms)
    }

    pub fn show(&self) -> String {
        let mut text = self.window.map_or_else(|| "-".to_owned(), moment::show_window);
        for gap in &self.gaps {
            let [from, to] = [gap.from_ms, gap.to_ms].map(moment::show);
            let _ = write!(text, ", not between {from} and {to}");
        }
        if let Some(damage) = &self.damage {
            let _ = write!(text, " (damaged: {damage})");
        }
        text
    }
}
