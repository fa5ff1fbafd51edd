//! Records all fields of the applied entries in the file that `MEMBER_FIELDS` names.

use crate::entries::number_of;
use crate::store::Entry;
use openraft::EntryPayload;
use std::fs::File;
use std::io::Write;
use std::sync::LazyLock;

static FILE: LazyLock<Option<File>> = LazyLock::new(|| {
    let path = std::env::var_os("MEMBER_FIELDS")?;
    Some(File::options().create(true).append(true).open(path).expect("MEMBER_FIELDS can be opened"))
});

/// Appends a line that is the same with each version of openraft.
pub fn record(entry: &Entry) {
    let Some(mut file) = FILE.as_ref() else { return };
    let payload = match &entry.payload {
        EntryPayload::Blank => "blank".into(),
        EntryPayload::Normal(command) => number_of(&command.0).to_string(),
        EntryPayload::Membership(members) => {
            let nodes = Vec::from_iter(members.nodes().map(|(id, node)| (id, &node.addr)));
            format!("{:?} {nodes:?}", members.get_joint_config())
        }
    };
    let leader = &entry.log_id.leader_id;
    let line = format!("{} {} {} {payload}\n", entry.log_id.index, leader.term, leader.node_id);
    file.write_all(line.as_bytes()).expect("MEMBER_FIELDS can be written");
}
