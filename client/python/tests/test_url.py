import unittest

from atomicraft import AtomicError
from atomicraft._url import parse_url

CERTIFICATE = (
    "MIIBbTCCAROgAwIBAgIUO1Rj-qeYOOo1TBnk-02tur2epdMwCgYIKoZIzj0EAwIwDDEKMAgGA1UEAwwBYTAeFw0yNz"
    "AxMDgxMjUzMzVaFw0yNzAxMDkxMjUzMzVaMAwxCjAIBgNVBAMMAWEwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAATP"
    "KvZMGfdq7tKqTOh34qmNftvqbej-uNfxFfDYou3LCuEAiQ0z3aLh-OimISDpLGcBu4LpKIe-8q2E3MbwvHM3o1MwUT"
    "AdBgNVHQ4EFgQU_wpu5jv0XDvK53khC3pM8QHTZ50wHwYDVR0jBBgwFoAU_wpu5jv0XDvK53khC3pM8QHTZ50wDwYD"
    "VR0TAQH_BAUwAwEB_zAKBggqhkjOPQQDAgNIADBFAiAuTrkYpjCpQQRInYYDKr5vSK4_h2J3cIxlIjJViMw8CAIhAO"
    "NylVS5zrCiusILVOGiDfSnmsYi4yMgFj1iSOvKmSjc"
)


class Addresses(unittest.TestCase):
    def test_need_no_scheme(self) -> None:
        self.assertEqual(parse_url("a:1,[::1]:2"), parse_url("atomicraft://a:1,[::1]:2"))

    def test_need_a_scheme_with_a_password(self) -> None:
        with self.assertRaises(AtomicError) as raised:
            parse_url("shop:hunter2@a:1")
        self.assertNotIn("hunter2", str(raised.exception))


class CaData(unittest.TestCase):
    def test_holds_several_certificates(self) -> None:
        url = parse_url(f"atomicrafts://a:1?ca-data={CERTIFICATE}.{CERTIFICATE}")
        self.assertEqual((url.ca_pem or b"").count(b"BEGIN CERTIFICATE"), 2)

    def test_is_rejected_wherever_it_is_cut_and_with_anything_added(self) -> None:
        cut = [CERTIFICATE[:end] for end in range(1, len(CERTIFICATE))]
        longer = [CERTIFICATE + rest for rest in (".", "AAAA", "é", CERTIFICATE)]
        for data in (*cut, *longer, f"{CERTIFICATE[:64]}\n{CERTIFICATE[64:]}"):
            with self.assertRaisesRegex(AtomicError, "cut off or damaged"):
                parse_url(f"atomicrafts://a:1?ca-data={data}")


class ServerNames(unittest.TestCase):
    def names(self, rest: str) -> list[str | None]:
        return [target.server_name for target in parse_url(f"atomicrafts://{rest}").targets]

    def test_lets_the_first_host_name_stand_for_an_ip_address(self) -> None:
        self.assertEqual(self.names("[::1]:1,a.test:1,b.test:1"), ["a.test", None, None, None])

    def test_tries_each_name_of_the_operators_url(self) -> None:
        names = self.names("c.demo.svc:1?serverNames=*.c-peers.demo.svc,c.demo.svc")
        self.assertEqual(names, [None, "any.c-peers.demo.svc"])

    def test_sends_another_host_first_but_requires_a_given_name_too(self) -> None:
        targets = parse_url("atomicrafts://c.test:1,[::1]:1?serverNames=*.peers.test").targets
        self.assertEqual(
            [(target.server_name, target.further_name) for target in targets],
            [("c.test", "any.peers.test"), ("any.peers.test", None), ("any.peers.test", None)],
        )
