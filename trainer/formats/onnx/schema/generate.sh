#!/bin/sh
# Regenerates onnx_pb.ts from the schema in ONNX's Python package, and copies that package's license.
# It needs the version of onnx in python/requirements/constraints.txt. Set MURMUR_PYTHON to a Python that has it.
set -eu
package=$("${MURMUR_PYTHON:-python3}" -c 'import onnx; print(onnx.__path__[0])')
cd "$(dirname "$0")"
# The generator must have the version of the library that runs its code.
version=$(node -p 'require("../../../../node_modules/@bufbuild/protobuf/package.json").version')
plugin='{ "local": "protoc-gen-es", "out": ".", "opt": ["target=ts", "erasable_syntax=true"] }'
# The export writes a model, and none of these parts of one. Leaving them out changes no byte of a file.
unused='TrainingInfoProto DeviceConfigurationProto NodeDeviceConfigurationProto SparseTensorProto TensorAnnotation
  TensorProto.Segment TensorProto.DataLocation
  TypeProto.Sequence TypeProto.Map TypeProto.Optional TypeProto.SparseTensor TypeProto.Opaque'
cp "$package/onnx.proto" .
trap 'rm onnx.proto' EXIT
npx --yes --package @bufbuild/buf --package "@bufbuild/protoc-gen-es@$version" \
  buf generate --template "{ \"version\": \"v2\", \"plugins\": [$plugin] }" \
  --type onnx.ModelProto --type onnx.TensorProto.DataType $(printf -- '--exclude-type onnx.%s ' $unused) onnx.proto
cp "$package"-*.dist-info/licenses/LICENSE .
