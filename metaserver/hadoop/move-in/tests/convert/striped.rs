//! What only erasure coding needs. The tests of all samples cover its images and edits too.

use metafs_hdfs_storage::image::Image;
use metafs_move_in::back::{self, BackError};
use metafs_move_in::check::obstacle::Obstacle;
use metafs_move_in::convert::ConvertError;
use metafs_move_in::edits::decode;
use metafs_namespace::Format;
use metafs_namespace::follow::{CodingEdit, Edit};
use metafs_namespace::striping::GroupId;

use crate::answers::answer;
use crate::cluster::Cluster;
use crate::samples::Sample;

const SAMPLE: &str = "striped";

fn all_edits() -> Vec<Edit> {
    Sample::of(SAMPLE)[0].later_records().iter().map(decode).collect()
}

#[test]
fn edits_lead_to_the_counts_of_the_image() {
    let (mut followed, imported) =
        (Sample::of(SAMPLE)[0].imported(), Sample::newest(SAMPLE).imported());
    followed.follow(&all_edits());
    followed.settle();
    assert_eq!(followed.view().block_pool().unwrap(), imported.view().block_pool().unwrap());
    assert_eq!(followed.view().ec_policies().unwrap(), imported.view().ec_policies().unwrap());
    for path in [imported.tree("/"), imported.snapshot_paths()].concat() {
        assert_eq!(
            answer(&followed, &path).get("space"),
            answer(&imported, &path).get("space"),
            "{path}"
        );
    }
}

#[test]
fn an_import_with_format_5_follows_until_the_first_striped_directory() {
    let (images, edits) = (Sample::of(SAMPLE), all_edits());
    let mut cluster = Cluster::following(&images[0].export_for(Format::V5).unwrap().0);
    cluster.follow(&edits);
    let record = cluster.record();
    assert!(record.stopped.unwrap().contains("import a later image"));
    let next = edits[record.txid as usize].coding.as_deref();
    assert!(matches!(next, Some(CodingEdit::Scheme { path, .. }) if path == "/xor"), "{next:?}");
    let refused = images[1].export_for(Format::V5);
    assert!(matches!(
        refused,
        Err(ConvertError::Obstacle { obstacle: Obstacle::ErasureCoding, .. })
    ));
}

#[test]
fn a_follower_that_skips_policies_cannot_continue_an_import_that_has_them() {
    let sent: Edit = serde_json::from_str(r#"{"checksum":1,"call":null,"change":"None"}"#).unwrap();
    for (format, txid) in [(Format::V5, 1), (Format::V6, 0)] {
        let mut cluster = Cluster::following(&Sample::of(SAMPLE)[0].export_for(format).unwrap().0);
        cluster.follow(std::slice::from_ref(&sent));
        assert_eq!(cluster.record().txid, txid);
    }
}

#[test]
fn a_group_that_ends_inside_a_stripe_is_complete_and_all_groups_are_held() {
    let cluster = Cluster::serving(&Sample::of(SAMPLE)[1].export().unwrap().0);
    let view = cluster.view();
    let last = |path| view.file_blocks(&cluster.caller, path, 0, 0).unwrap().last.unwrap().1;
    let (open, appended) = (last("/xor/open/second"), last("/xor/open/appended"));
    assert!(open.has_unknown_pipeline && !appended.is_being_written());
    let pool = view.block_pool().unwrap().unwrap();
    assert_eq!(GroupId::numbered(pool.last_hdfs_group).get(), appended.block.id);
    let own = GroupId::numbered(pool.last_block + 1).get();
    assert_eq!([appended.block.id + 2, own].map(|id| pool.holds(id)), [true, false]);
}

#[test]
fn only_hadoop_3_takes_groups_back_and_continues_above_their_numbers() {
    let cluster = Cluster::serving(&Sample::of(SAMPLE)[1].export().unwrap().0);
    let Err(BackError::Obstacles(found)) = cluster.go_back(-63) else { panic!("no obstacle") };
    assert_eq!(Vec::from_iter(found.0.into_keys()), [back::Obstacle::ErasureCoding]);
    let (sample, _, _root) = cluster.go_back(-64).unwrap();
    let last = GroupId::numbered(cluster.view().block_pool().unwrap().unwrap().last_block);
    assert_eq!(Image::open(&sample.image.path).unwrap().info.last_group, Some(last.get()));
}
