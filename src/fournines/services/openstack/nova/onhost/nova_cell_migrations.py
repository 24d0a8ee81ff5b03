"""`nova-manage db online_data_migrations` for one cell, on a controller: nova_cell_migrations.py CELL

The command migrates only the cell of `[database] connection`, and needs the API database too, which a cell's own hosts
cannot reach. Nor can that option simply name the cell: all cell mappings are templates that are filled from it.
"""

import sys
from importlib import import_module


def main(cell: str) -> int:
    # First, since it applies eventlet's patches.
    manage = import_module("nova.cmd.manage")
    conf, objects = manage.CONF, manage.objects
    manage.config.parse_args(["nova-manage"], configure_db=False)
    manage.logging.setup(conf, "nova")
    objects.register_all()
    import_module("nova.db.api.api").configure(conf)
    mappings = objects.CellMappingList.get_all(manage.context.get_admin_context())
    if not (urls := [each.database_connection for each in mappings if each.name == cell]):
        sys.exit(f"the cell {cell} is not mapped: run nines apply")
    conf.set_override("connection", urls[0], "database")
    import_module("nova.db.main.api").configure(conf)
    conf.clear_override("connection", "database")
    return manage.DbCommands().online_data_migrations()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
