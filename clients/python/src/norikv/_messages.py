"""The protobuf message classes, built at import time from messages.binpb, the compiled .proto files.

Generated code would require at least the protobuf runtime that it was generated for; these classes work with
whichever is installed. They use a private descriptor pool, so they do not conflict with code that the application
has generated from the same files.
"""

import pkgutil
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

_pool = descriptor_pool.DescriptorPool()
for _file in descriptor_pb2.FileDescriptorSet.FromString(pkgutil.get_data(__package__, "messages.binpb")).file:
    _pool.AddSerializedFile(_file.SerializeToString())

# The part of google.rpc.Status that carries an ErrorDetail in gRPC trailers. Each detail is an encoded Any.
_status = descriptor_pb2.FileDescriptorProto(name="status.proto", package="google.rpc")
_status.message_type.add(name="Status").field.add(name="details", number=3, type="TYPE_BYTES", label="LABEL_REPEATED")
_pool.AddSerializedFile(_status.SerializeToString())

# ScanResponse again, with its entries as one message. A parser merges the occurrences of a singular message field, so
# it collects each field of the entries in a column, and Python needs no wrapper object for each entry and version.
_columns = descriptor_pb2.FileDescriptorProto(name="columns.proto", package="norikv.columns")
_columns.dependency.extend(("norikv/v1/kv.proto", "norikv/v1/types.proto"))
_field = _columns.message_type.add(name="Versions").field
_field.add(name="terms", number=1, type="TYPE_UINT64", label="LABEL_REPEATED")
_field.add(name="indexes", number=2, type="TYPE_UINT64", label="LABEL_REPEATED")
_field = _columns.message_type.add(name="Entries").field
_field.add(name="keys", number=1, type="TYPE_BYTES", label="LABEL_REPEATED")
_field.add(name="values", number=2, type="TYPE_BYTES", label="LABEL_REPEATED")
_field.add(name="versions", number=3, type="TYPE_MESSAGE", type_name=".norikv.columns.Versions", label="LABEL_OPTIONAL")
_field.add(name="expiries_ms", number=4, type="TYPE_UINT64", label="LABEL_REPEATED")
_response = _columns.message_type.add()
_pool.FindMessageTypeByName("norikv.v1.ScanResponse").CopyToProto(_response)
_response.field[0].type_name, _response.field[0].label = ".norikv.columns.Entries", "LABEL_OPTIONAL"
_pool.AddSerializedFile(_columns.SerializeToString())


def _message(name: str, package: str = "norikv.v1") -> Any:
    return message_factory.GetMessageClass(_pool.FindMessageTypeByName(f"{package}.{name}"))


OperationFrame = _message("OperationFrame")
ResultFrame = _message("ResultFrame")
ScanRequest = _message("ScanRequest")
ScanResponse = _message("ScanResponse")
ScanColumns = _message("ScanResponse", "norikv.columns")
TxnRequest = _message("TxnRequest")
TxnResponse = _message("TxnResponse")
WatchRequest = _message("WatchRequest")
WatchResponse = _message("WatchResponse")
ErrorDetail = _message("ErrorDetail")
RpcStatus = _message("Status", "google.rpc")
WatchClusterResponse = _message("WatchClusterResponse")
HealthCheckResponse = _message("HealthCheckResponse", "grpc.health.v1")

ERROR_CODES = {
    value.number: value.name[len("ERROR_CODE_") :]
    for value in _pool.FindEnumTypeByName("norikv.v1.ErrorCode").values
    if value.number != 0
}
