//! The one rule that says whether the leader may destroy anything of its own accord. Pure.

/// How far the leader can trust its namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Standing {
    /// An import or a restore is not complete.
    pub is_loading: bool,
    /// The namespace must not change.
    pub is_read_only: bool,
    /// It is read-only only because it is passive. Rows of deleted trees can still be removed.
    pub only_follows: bool,
    /// The reports are due that show whether the namespace is older than the DataNodes.
    pub awaits_reports: bool,
    /// The namespace is older than the DataNodes. Users may since have taken back what it shows as
    /// deleted.
    pub is_behind: bool,
}

impl Standing {
    /// Whether the answer of [`Self::may_destroy`] is only "not yet".
    pub fn is_unsettled(self) -> bool {
        self.is_loading || self.awaits_reports
    }

    /// Whether the leader may destroy what a user could still get back.
    pub fn may_destroy(self) -> bool {
        let Self { is_loading, is_read_only, only_follows: _, awaits_reports, is_behind } = self;
        !(is_loading || is_read_only || awaits_reports || is_behind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_doubt_about_the_namespace_forbids_destruction() {
        let sound = Standing::default();
        assert!(sound.may_destroy() && !sound.is_unsettled());
        for (standing, is_unsettled) in [
            (Standing { is_loading: true, ..sound }, true),
            (Standing { awaits_reports: true, ..sound }, true),
            (Standing { is_read_only: true, ..sound }, false),
            (Standing { is_behind: true, ..sound }, false),
        ] {
            assert_eq!((standing.may_destroy(), standing.is_unsettled()), (false, is_unsettled));
        }
    }
}
