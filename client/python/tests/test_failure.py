import unittest

from atomicraft._failure import failure_of_detail
from atomicraft._generated import atomic_pb2 as pb


class LackOfSpace(unittest.TestCase):
    def code_of(self, message: str, cause: str | None) -> str:
        outcome = pb.OutcomeDetail.OUTCOME_NOT_PROPOSED
        detail = pb.OutcomeDetail(outcome=outcome, reason="ENOSPC", message=message, cause=cause)
        return failure_of_detail(detail).code

    def test_is_full_memory_by_its_cause_alone(self) -> None:
        self.assertEqual(self.code_of("a reworded text", "memoryFull"), "memoryFull")
        self.assertEqual(self.code_of("it does not fit", None), "busy")
