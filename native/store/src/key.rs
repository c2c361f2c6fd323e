/// Identifies one shard: shard number `index` of the blob `blob`, which is stored in the placement group `pg`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct ShardKey {
    pub bucket: u64,
    pub blob: [u8; 16],
    pub pg: u64,
    pub index: u8,
}

impl ShardKey {
    /// The cursor with which a listing begins behind this key.
    pub fn as_cursor(&self) -> Vec<u8> {
        crate::index::entry::key_bytes(self).to_vec()
    }
}
