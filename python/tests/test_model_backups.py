import torch

import murmuration


def test_save_keeps_other_models_but_not_its_own_earlier_saves(tmp_path):
    (file := tmp_path / "model.mur").write_bytes(b"earlier")
    kept = {b"earlier"}
    for _ in range(2):
        model = torch.nn.Linear(2, 2)
        optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
        swarm = murmuration.join(model, optimizer)
        for _ in range(2):
            model(torch.ones(2)).sum().backward()
            optimizer.step()
            swarm.save(file)
        swarm.finish()
        swarm.save(file)
        kept.add(file.read_bytes())
    assert len(kept) == 3
    assert {each.read_bytes() for each in tmp_path.iterdir()} == kept
