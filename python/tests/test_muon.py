"""The gradient rows that the PyTorch client supplies for Muon."""

import pytest
import torch
from torch import nn

import murmuration
from murmuration._core.transfer import Transfer


@pytest.mark.parametrize(
    ("optimizer_type", "is_streamed"),
    [(torch.optim.Muon, False), (torch.optim.Muon, True), (torch.optim.SGD, False)],
    indirect=["is_streamed"],
)
def test_only_muon_sends_rows_of_its_momentum(optimizer_type, is_streamed, monkeypatch):
    sent = []
    upload = Transfer.upload_gradients

    def record(transfer, gradients):
        upload(transfer, gradients)
        for index, rows in gradients:
            values = bytearray(4 * rows.size)
            rows.read(0, memoryview(values))
            sent.append((index, torch.frombuffer(values, dtype=torch.float32)))

    monkeypatch.setattr(Transfer, "upload_gradients", record)
    model = nn.ParameterDict({"a": torch.zeros(3), "b": torch.randn(128, 8)})
    optimizer = optimizer_type([model["b"]], lr=1e-3, momentum=0.9)
    with murmuration.join(model, optimizer):
        model["b"].grad = torch.randn(128, 8)
        optimizer.step()
    rows = optimizer.state[model["b"]]["momentum_buffer"][::2].flatten()
    torch.testing.assert_close(sent, [(1, rows)] if optimizer_type is torch.optim.Muon else [])
