import unittest

from grpc import StatusCode

from atomicraft._failure import failure_of_detail, failure_of_status
from atomicraft._generated import atomic_pb2 as pb


class LackOfSpace(unittest.TestCase):
    def code_of(self, cause: str | None) -> str:
        outcome = pb.OutcomeDetail.OUTCOME_NOT_PROPOSED
        detail = pb.OutcomeDetail(outcome=outcome, reason="ENOSPC", cause=cause, message="no room")
        return failure_of_detail(detail).code

    def test_is_full_memory_only_with_that_cause(self) -> None:
        self.assertEqual(self.code_of("memoryFull"), "memoryFull")
        self.assertEqual(self.code_of("requestTableFull"), "busy")
        self.assertEqual(self.code_of(None), "busy")


class MissingMethod(unittest.TestCase):
    def test_names_the_version_and_tries_another_member(self) -> None:
        failure = failure_of_status(StatusCode.UNIMPLEMENTED, "", "old:8100", uses_tls=False)
        self.assertEqual(failure.code, "upgradePending")
        self.assertRegex(failure.message, r"0\.8\.0 or newer.*old:8100")
        self.assertTrue(failure.blames_member)
        self.assertFalse(failure.is_unknown)
