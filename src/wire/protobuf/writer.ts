/** Writes the protobuf wire format. A method throws if its type cannot hold the value. */
export { BinaryWriter as Writer } from "@bufbuild/protobuf/wire";
