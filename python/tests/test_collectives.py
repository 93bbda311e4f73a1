"""The collectives of simulated ranks, with a thread for each rank."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import torch
from torch.distributed import HashStore, ReduceOp

from murmuration._distributed import mailbox, trace
from murmuration._distributed.untimed_group import UntimedGroup

RANKS = [0, 1, 2]


@pytest.fixture
def mailboxes(tmp_path_factory, monkeypatch):
    own, store = threading.local(), HashStore()
    monkeypatch.setenv(trace.FOLDER_VARIABLE, str(tmp_path_factory.mktemp("ranks")))
    monkeypatch.setattr(trace, "place", lambda: (own.rank, len(RANKS)))
    monkeypatch.setattr(mailbox, "PIECE_BYTES", 10)

    def open_mailbox(rank):
        own.rank = rank
        return mailbox.Mailbox(store)

    with ThreadPoolExecutor(len(RANKS)) as pool:
        return list(pool.map(open_mailbox, RANKS))


def run(mailboxes, method, arguments_of, ranks=RANKS):
    """All ranks start before any waits, which works only if starting does not block."""
    groups = [UntimedGroup(mailboxes[rank], str(ranks), ranks, place) for place, rank in enumerate(ranks)]
    for wait in [group.start(method, *arguments_of(place)) for place, group in enumerate(groups)]:
        wait()


@pytest.mark.parametrize("shape", [(), (0,), (2,), (5, 7)])
@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16])
def test_a_sum_is_taken_in_the_order_of_the_ranks(mailboxes, shape, dtype):
    generator = torch.Generator().manual_seed(1)
    tensors = [torch.randn(shape, generator=generator).to(dtype).t().requires_grad_() for _ in RANKS]
    expected = tensors[0] + tensors[1] + tensors[2]
    run(mailboxes, "allreduce", lambda rank: [[tensors[rank]]])
    assert all(torch.equal(each, expected) for each in tensors)


@pytest.mark.parametrize(
    ("name", "expected"), {"AVG": 7, "PRODUCT": 91, "MIN": 1, "MAX": 13, "BAND": 1, "BOR": 15, "BXOR": 11}.items()
)
def test_each_reduction_reaches_only_its_root(mailboxes, name, expected):
    tensors = [torch.tensor([each]) for each in (1, 7, 13)]
    run(mailboxes, "reduce", lambda rank: [tensors[rank], 2, getattr(ReduceOp, name)])
    assert [each.item() for each in tensors] == [1, 7, expected]


def test_a_subgroup_counts_its_own_ranks(mailboxes):
    tensors = [torch.tensor([False]), torch.tensor([True])]
    run(mailboxes, "broadcast", lambda place: [[tensors[place]], 1], ranks=[0, 2])
    assert all(tensors)


def test_messages_are_matched_by_tag_and_order(mailboxes):
    sender, receiver = (UntimedGroup(mailboxes[rank], "world", RANKS, rank) for rank in (0, 1))
    received = torch.zeros(3)
    waits = [receiver.start("recv", [received[index]], 0, tag) for index, tag in enumerate((5, 0, 0))]
    for value, tag in ((1.0, 0), (2.0, 0), (3.0, 5)):
        sender.start("send", [torch.tensor(value)], 1, tag)()
    for wait in reversed(waits):
        wait()
    assert received.tolist() == [3, 1, 2]


def test_tensors_of_different_sizes_are_an_error(mailboxes):
    with pytest.raises(RuntimeError, match="has sent 8 bytes for a tensor of 4"):
        run(mailboxes, "broadcast", lambda rank: [torch.zeros(1 + rank), 1], ranks=[0, 1])
