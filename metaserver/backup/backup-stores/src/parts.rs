//! Writes a large object in parts. It appears only when the upload is completed.

use std::sync::Arc;

use bytes::Bytes;
use metafs_backup::OperationError;
use metafs_backup::objects::Reply;
use object_store::MultipartUpload;

type Explain = Arc<dyn Fn(&object_store::Error) -> OperationError + Send + Sync>;

/// Dropping it before its completion aborts the upload, because stores charge for its parts.
pub struct Parts {
    upload: Option<Box<dyn MultipartUpload>>,
    explain: Explain,
}

impl Parts {
    pub(crate) fn new(upload: Box<dyn MultipartUpload>, explain: Explain) -> Self {
        Self { upload: Some(upload), explain }
    }

    /// Sends the next part. All but the last one must have the same size, of at least 5 MiB.
    pub fn put(&mut self, part: Bytes) -> Reply<'static, ()> {
        let sending = self.upload.as_mut().map(|upload| upload.put_part(part.into()));
        let explain = self.explain.clone();
        Box::pin(async move {
            let Some(sending) = sending else { return Ok(()) };
            sending.await.map_err(|error| explain(&error))
        })
    }

    /// Creates or replaces the object. All parts must have arrived.
    pub fn complete(mut self) -> Reply<'static, ()> {
        Box::pin(async move {
            if let Some(upload) = &mut self.upload {
                upload.complete().await.map_err(|error| (self.explain)(&error))?;
            }
            drop(self.upload.take());
            Ok(())
        })
    }
}

impl Drop for Parts {
    fn drop(&mut self) {
        if let Some(mut upload) = self.upload.take()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(async move { upload.abort().await });
        }
    }
}
