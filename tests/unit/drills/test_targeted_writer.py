"""The ledger from a dead writer's samples, against that of the writer itself."""

import random
from types import SimpleNamespace

from fournines.clients.probes.onhost import blocks
from fournines.drills.targeted_writer import entries

RUN, LANES, DEPTH = bytes(16), 2, 8


def test_it_finds_a_lost_block_and_accepts_an_unreported_one():
    disk, rhythm = {}, SimpleNamespace(complete=lambda *_: None)

    def aio_write(data, offset, done):
        disk[offset] = data
        done(SimpleNamespace(get_return_value=lambda: 0))

    writer = blocks.Blocks(SimpleNamespace(aio_write=aio_write), RUN, LANES, DEPTH)
    for seq in range(20):
        writer.write(SimpleNamespace(seq=seq), rhythm)
    everything = random.Random(1).sample(range(20), 20)
    assert [each[:2] for each in entries(everything, LANES, DEPTH)] == [each[:2] for each in writer.books()]

    def bad():
        ledger = entries(range(18), LANES, DEPTH)
        return [slot for slot, *rest in ledger if blocks.missing(disk[blocks.place(slot, DEPTH)], RUN, slot, *rest)]

    assert bad() == []
    disk[blocks.place(1, DEPTH)] = blocks.block(RUN, 10, 1)
    assert bad() == [1]
