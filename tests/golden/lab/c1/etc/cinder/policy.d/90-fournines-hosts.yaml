"context_is_admin": "role:admin or role:compute-host"
"admin_api": "is_admin:True and not role:compute-host or role:admin and is_admin_project:True"
"xena_system_admin_or_project_reader": "role:admin or role:compute-host or role:reader and project_id:%(project_id)s"
"xena_system_admin_or_project_member": "role:admin or role:compute-host or role:member and project_id:%(project_id)s"
