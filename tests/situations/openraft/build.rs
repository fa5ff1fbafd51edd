fn main() -> std::io::Result<()> {
    let directory = "../../../bench/openraft";
    tonic_prost_build::configure().bytes(".").compile_protos(&["raft.proto"], &[directory])
}
