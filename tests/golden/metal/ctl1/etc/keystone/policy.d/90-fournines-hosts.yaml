"identity:ec2_get_credential": "rule:admin_required or role:s3-gateway or role:reader and system_scope:all or user_id:%(target.credential.user_id)s"
"identity:ec2tokens_validate": "rule:service_or_admin and not role:s3-gateway and not role:compute-host"
"identity:list_projects": "rule:admin_required or role:s3-gateway or role:reader and system_scope:all or role:reader and domain_id:%(target.domain_id)s"
"identity:get_project": "rule:admin_required or role:s3-gateway or role:reader and system_scope:all or role:reader and domain_id:%(target.project.domain_id)s or project_id:%(target.project.id)s"
