//! The times that `metactl backup list` shows as restorable.

use std::fmt::Write as _;

use metafs_backup::verify::{damaged_batch, window};
use metafs_backup::{Retrier, last_good_ms};
use metafs_backup_stores::AnyStore;
use metafs_types::{RestoreWindow, moment};

#[derive(Debug, Default)]
pub struct Restorable {
    pub window: Option<RestoreWindow>,
    /// The damage at which the window ends.
    pub damage: Option<String>,
}

impl Restorable {
    pub async fn read(store: &AnyStore, retrier: &Retrier, checks_journal: bool) -> Self {
        let mut found = Self { window: window(store, retrier).await.ok(), ..Self::default() };
        if checks_journal && let Some(damage) = damaged_batch(store, retrier).await {
            let good = found.window.zip(last_good_ms(store, retrier, damage.key).await);
            found.window = good.map(|(window, latest_ms)| RestoreWindow { latest_ms, ..window });
            found.damage = Some(damage.to_string());
        }
        found
    }

    pub fn show(&self) -> String {
        let mut text = self.window.map_or_else(|| "-".to_owned(), moment::show_window);
        if let Some(damage) = &self.damage {
            let _ = write!(text, " (damaged: {damage})");
        }
        text
    }
}
