"""Calls Add with messages that are built only from server reflection, and prints the TTL."""

import sys
from datetime import timedelta

import grpc
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)

with grpc.insecure_channel(sys.argv[1]) as channel:
    pool = DescriptorPool(ProtoReflectionDescriptorDatabase(channel))
    method = pool.FindServiceByName("atomic.v1.AtomicService").FindMethodByName("Add")
    Request, Response = GetMessageClass(method.input_type), GetMessageClass(method.output_type)
    add = channel.unary_unary(
        "/atomic.v1.AtomicService/Add", Request.SerializeToString, Response.FromString
    )
    # A delta of 0 is sent only if the descriptor preserves field presence.
    response = add(Request(name="reflected", delta=0, ttl=timedelta(seconds=90)))
    print(response.value, response.ttl.seconds)
