//! Tests the record of damage in the backup.

use metafs_namespace::backup::known_damage::{Alarm, DamageNote, FoundDamage, KnownDamage};
use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::BlockOp;
use metafs_namespace::settings::TablestoreMode::Disabled;
use metafs_namespace::{Format, Op};

use crate::fs::Fs;
use crate::inherited_blocks::at;

#[test]
fn a_note_about_one_part_keeps_the_other_also_in_safe_mode() {
    let mut fs = Fs::formed(Some(Format::V6), at("s3://b/p", Disabled, None));
    fs.apply(Op::Blocks(BlockOp::SetSafeMode(true))).unwrap();
    let mut note = |note| {
        fs.apply(Op::Blocks(BlockOp::Backup(BlockBackupOp::NoteDamage(Box::new(note))))).unwrap();
        fs.view().known_damage().unwrap()
    };
    let (message, base) = ("gone".to_owned(), Some(u128::MAX));
    let damage = FoundDamage { found_ms: 1, message, base, chain: None, is_repeated: false };
    let namespace = Some(("address".to_owned(), damage));
    let alarm = Alarm { is_withdrawing: true, ..Alarm::default() };
    note(DamageNote::Namespace(namespace.clone()));
    assert_eq!(note(DamageNote::Alarm(alarm.clone())).namespace, namespace);
    assert_eq!(note(DamageNote::Namespace(None)), KnownDamage { namespace: None, alarm });
}
