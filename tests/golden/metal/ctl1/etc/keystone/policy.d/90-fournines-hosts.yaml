"identity:ec2_get_credential": "rule:admin_required or role:s3-gateway or role:reader and system_scope:all or user_id:%(target.credential.user_id)s"
