import unittest

from atomicraft import AtomicError
from atomicraft._url import parse_url


class Addresses(unittest.TestCase):
    def test_need_no_scheme(self) -> None:
        self.assertEqual(parse_url("a:1,[::1]:2"), parse_url("atomicraft://a:1,[::1]:2"))

    def test_need_a_scheme_with_a_password(self) -> None:
        with self.assertRaises(AtomicError) as raised:
            parse_url("shop:hunter2@a:1")
        self.assertNotIn("hunter2", str(raised.exception))


class ServerNames(unittest.TestCase):
    def names(self, rest: str) -> list[str | None]:
        return [target.server_name for target in parse_url(f"atomicrafts://{rest}").targets]

    def test_lets_the_first_host_name_stand_for_an_ip_address(self) -> None:
        self.assertEqual(self.names("[::1]:1,a.test:1,b.test:1"), ["a.test", None, None, None])

    def test_tries_each_name_of_the_operators_url(self) -> None:
        names = self.names("c.demo.svc:1?serverNames=*.c-peers.demo.svc,c.demo.svc")
        self.assertEqual(names, ["any.c-peers.demo.svc", "c.demo.svc"])
