"secret:decrypt": "rule:secret_project_admin or (rule:secret_project_member and (rule:secret_owner or rule:secret_is_not_private)) or rule:secret_acl_read or (role:admin and service_roles:service)"
