//! Forces roles of members (`haadmin -forcemanual`).
//!
//! A forced role overrides the settings until newer settings arrive, or until it is cleared.

use std::sync::Arc;

use crate::batch::Batch;
use crate::error::Failure;
use crate::path::resolve::not_formed;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::settings::{DeclaredRole, Settings};

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn force_role(
        &mut self,
        name: &str,
        role: Option<DeclaredRole>,
    ) -> Result<Reply, Failure> {
        self.change_settings(|settings| match role {
            Some(role) => {
                settings.forced_roles.insert(name.to_owned(), role);
            }
            None => {
                settings.forced_roles.remove(name);
            }
        })
    }

    pub(crate) fn clear_forced_roles(&mut self) -> Result<Reply, Failure> {
        self.change_settings(|settings| settings.forced_roles.clear())
    }

    fn change_settings(&mut self, change: impl FnOnce(&mut Settings)) -> Result<Reply, Failure> {
        let present = self.settings.as_ref().ok_or_else(not_formed)?;
        let mut settings = Settings::clone(present);
        change(&mut settings);
        if settings != **present {
            self.settings = Some(Arc::new(settings));
            self.settings_changed = true;
        }
        Ok(Reply::Done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Command, Op};
    use crate::rows::memory::MemoryRows;

    #[test]
    fn forced_roles_override_settings_until_newer_ones() {
        let mut rows = MemoryRows::default();
        let mut apply = |op: Op| {
            let mut batch = Batch::new(&rows).unwrap();
            let result = batch.apply(&Command { time_ms: 1, op }).unwrap();
            let settings = batch.settings().cloned();
            let changes = batch.finish().unwrap();
            rows.apply(changes);
            result.map(|_| settings)
        };
        let force = |name: &str, role| Op::ForceRole { name: name.into(), role };
        assert!(apply(force("a", Some(DeclaredRole::Observer))).is_err());
        let declared = Settings { observers: ["b".to_owned()].into(), ..Settings::default() };
        apply(Op::SetSettings(Box::new(declared.clone()))).unwrap();
        apply(force("a", Some(DeclaredRole::Observer))).unwrap();
        let settings = apply(force("b", Some(DeclaredRole::Standby))).unwrap().unwrap();
        assert_eq!(settings.role_of("a"), DeclaredRole::Observer);
        assert_eq!(settings.role_of("b"), DeclaredRole::Standby);
        let settings = apply(force("a", None)).unwrap().unwrap();
        assert_eq!(settings.role_of("a"), DeclaredRole::Standby);
        let newer = Settings { generation: 1, ..declared.clone() };
        let settings = apply(Op::SetSettings(Box::new(newer))).unwrap().unwrap();
        assert_eq!(settings.role_of("b"), DeclaredRole::Observer);
        apply(force("b", Some(DeclaredRole::Standby))).unwrap();
        let settings = apply(Op::ClearForcedRoles).unwrap().unwrap();
        assert!(settings.forced_roles.is_empty());
    }
}
