"""One module for each verb. The function with the module's name is the command, and its docstring is the help.

`TASK` is its group in `nines --help`.
"""
