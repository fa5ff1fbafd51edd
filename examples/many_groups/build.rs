//! Generates the gRPC service of the baseline.

use tonic_build::manual::{Builder, Method, Service};

fn main() {
    let method = Method::builder()
        .name("batches")
        .route_name("Batches")
        .client_streaming()
        .input_type("crate::network::grpc_codec::Batch")
        .output_type("crate::network::grpc_codec::Batch")
        .codec_path("crate::network::grpc_codec::BatchCodec");
    let service = Service::builder().name("Raft").package("many_groups").method(method.build());
    Builder::new().compile(&[service.build()]);
}
