//! A drive that records its reads and writes as spans of a traced request.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Instant;

use bytes::Bytes;

use crate::id::{Id128, hex};
use crate::request::RequestId;
use crate::spans::{RunningSpan, SpanKind, Spans, end};
use crate::target::{Block, Operation, ShardKey, ShardResult, ShardSink, ShardTarget};

/// A read of a large object reads thousands of blocks. Only the first reads of each shard become spans.
const TRACED_BLOCKS: usize = 16;

pub(crate) struct TracedTarget {
    target: Arc<dyn ShardTarget>,
    drive: Id128,
    kind: SpanKind,
    request: RequestId,
    spans: Arc<Spans>,
    reads: AtomicUsize,
}

impl TracedTarget {
    pub(crate) fn new(
        target: Arc<dyn ShardTarget>,
        drive: Id128,
        kind: SpanKind,
        request: &RequestId,
        spans: &Arc<Spans>,
    ) -> TracedTarget {
        TracedTarget {
            target,
            drive,
            kind,
            request: request.clone(),
            spans: spans.clone(),
            reads: AtomicUsize::new(0),
        }
    }

    fn asked(&self, request: &RequestId) -> Arc<dyn ShardTarget> {
        let asked = self.target.for_request(request);
        asked.unwrap_or_else(|| self.target.clone())
    }

    /// Begins a span. Also returns the drive to use for the work of this span.
    fn span(&self, name: &str, key: &ShardKey) -> (Option<RunningSpan>, Arc<dyn ShardTarget>) {
        let node = self.target.node();
        let node = node.map_or(String::new(), |node| format!(r#""anvil.node":"{node}","#));
        let (drive, shard) = (hex(&self.drive), key.index);
        let attributes = format!(r#"{{{node}"anvil.drive":"{drive}","anvil.shard":{shard}}}"#);
        let span = self
            .spans
            .begin(&self.request, name, self.kind, &attributes);
        let request = span.as_ref().map_or(&self.request, |span| &span.request);
        let target = self.asked(request);
        (span, target)
    }
}

impl ShardTarget for TracedTarget {
    fn begin(
        &self,
        key: ShardKey,
        generation: u64,
        blocks_hint: Option<u32>,
        block_bytes: usize,
    ) -> ShardResult<Box<dyn ShardSink>> {
        let (span, target) = self.span("write shard", &key);
        let begun = target.begin(key, generation, blocks_hint, block_bytes);
        match begun {
            Ok(sink) => Ok(Box::new(TracedSink {
                sink,
                span,
                flushes: self.is_local(),
            })),
            failed => {
                end(span, &failed);
                failed
            }
        }
    }

    fn put(&self, key: ShardKey, generation: u64, block: Block) -> Operation<()> {
        let (span, target) = self.span("write shard", &key);
        let writing = target.put(key, generation, block);
        Box::pin(async move {
            let written = writing.await;
            end(span, &written);
            written
        })
    }

    fn read(
        &self,
        key: ShardKey,
        generation: u64,
        block: u32,
        offset: u32,
        len: u32,
    ) -> Operation<Bytes> {
        if self.reads.fetch_add(1, Relaxed) >= TRACED_BLOCKS {
            let target = self.asked(&self.request.untraced());
            return target.read(key, generation, block, offset, len);
        }
        let (span, target) = self.span("read shard", &key);
        let reading = target.read(key, generation, block, offset, len);
        Box::pin(async move {
            let read = reading.await;
            end(span, &read);
            read
        })
    }

    fn delete(&self, shards: Vec<(ShardKey, u64)>) -> Operation<()> {
        self.target.delete(shards)
    }

    fn has(&self, shards: Vec<ShardKey>) -> Operation<Vec<bool>> {
        self.target.has(shards)
    }

    fn node(&self) -> Option<String> {
        self.target.node()
    }

    fn last_progress(&self) -> Option<Instant> {
        self.target.last_progress()
    }

    fn is_local(&self) -> bool {
        self.target.is_local()
    }
}

struct TracedSink {
    sink: Box<dyn ShardSink>,
    span: Option<RunningSpan>,
    /// Whether to record a tracing span for the final flush to disk. It is false for a remote drive, whose node records it.
    flushes: bool,
}

impl ShardSink for TracedSink {
    fn append(&mut self, block: Block) -> Operation<()> {
        self.sink.append(block)
    }

    fn seal(self: Box<Self>) -> Operation<()> {
        let TracedSink {
            sink,
            span,
            flushes,
        } = *self;
        let flush = span
            .as_ref()
            .filter(|_| flushes)
            .and_then(|span| span.child("flush shard"));
        let sealing = sink.seal();
        Box::pin(async move {
            let sealed = sealing.await;
            end(flush, &sealed);
            end(span, &sealed);
            sealed
        })
    }

    fn abort(self: Box<Self>) {
        self.sink.abort();
    }
}
