# Loads the recipes of docs/inference.md and of its examples, by name.
import pathlib
import re
import runpy

PAGE = pathlib.Path(__file__).parents[3] / "docs" / "inference.md"
EXAMPLES = PAGE.parents[1] / "examples"


def load():
    recipes = runpy.run_path(str(EXAMPLES / "kv_blocks.py"))
    recipes["cached"] = runpy.run_path(str(EXAMPLES / "predictions.py"))["cached"]
    for block in re.findall(r"^```python\n(.*?)^```$", PAGE.read_text("utf-8"), re.M | re.S):
        exec(compile(block, str(PAGE), "exec"), recipes)
    return recipes
