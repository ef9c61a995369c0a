//! A cluster whose store gets another address.

use metafs_namespace::block_backup::{Adoption, BlockBackupOp};
use metafs_namespace::command::BlockOp;
use metafs_namespace::{Op, Settings};

use super::store::Store;
use super::{enable, status};
use crate::cluster::Cluster;

#[test]
fn adopted_objects_are_not_uploaded_again_and_only_an_alias_keeps_its_era_open() {
    for is_alias in [false, true] {
        let (mut cluster, mut store) = (Cluster::new(1), Store::default());
        cluster.write(1, &[0], false);
        enable(&mut cluster);
        store.run(&mut cluster, 5);
        let adoption = |cluster: &Cluster| {
            let known = cluster.view().eras().unwrap();
            let (home, eras) =
                (known.home().unwrap().identity(), vec![(known.all[0].name, is_alias)]);
            Op::Blocks(BlockOp::Backup(BlockBackupOp::Adopt(Adoption { home, eras })))
        };
        let late = adoption(&cluster);
        let mut settings = Settings::clone(&cluster.view().settings().unwrap());
        settings.backup.as_mut().unwrap().directory.as_mut().unwrap().path = "/other".into();
        cluster.apply(Op::SetSettings(Box::new(settings))).unwrap();
        assert!(cluster.apply(late).unwrap_err().message.contains("has changed"));
        for repeated in [adoption(&cluster), adoption(&cluster)] {
            cluster.apply(repeated).unwrap();
        }
        store.run(&mut cluster, 5);
        let eras = cluster.view().eras().unwrap();
        assert_eq!(
            (eras.open_for("cluster"), eras.all[0].former.len()),
            (Some(u32::from(!is_alias)), 1)
        );
        assert_eq!((store.objects.len(), status(&cluster).waiting_blocks), (1, 0));
    }
}
