import unittest

from atomicraft._failure import failure_of_detail
from atomicraft._generated import atomic_pb2 as pb


class LackOfSpace(unittest.TestCase):
    def code_of(self, message: str) -> str:
        outcome = pb.OutcomeDetail.OUTCOME_NOT_PROPOSED
        detail = pb.OutcomeDetail(outcome=outcome, reason="ENOSPC", message=message)
        return failure_of_detail(detail).code

    def test_is_full_memory_also_without_a_cause(self) -> None:
        self.assertEqual(self.code_of("it does not fit"), "memoryFull")
        self.assertEqual(self.code_of("the disk is full"), "busy")
