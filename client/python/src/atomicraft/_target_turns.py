"""Chooses the address of the next connection, and the name under which to reach it."""

import random
from collections import deque

from ._url import Target


class TargetTurns:
    """The addresses take turns, and so do the names of each, from the one that has last worked."""

    def __init__(self, targets: tuple[Target, ...]) -> None:
        self._by_address: dict[str, deque[Target]] = {}
        for target in targets:
            self._by_address.setdefault(target.address, deque()).append(target)
        first, *others = self._by_address
        # The clients that lose the first member spread over the others.
        random.shuffle(others)
        self._addresses = deque([first, *others])
        self.address_count = len(self._addresses)
        #: The addresses that have responded since their latest turn.
        self.responsive: set[str] = set()

    def next(self) -> Target:
        targets = self._by_address[self._addresses[0]]
        target = targets[0]
        self._addresses.rotate(-1)
        targets.rotate(-1)
        self.responsive.discard(target.address)
        return target

    def record_response(self, target: Target) -> None:
        targets = self._by_address[target.address]
        targets.rotate(-targets.index(target))
        self.responsive.add(target.address)
